package output_test

import (
	"io"
	"strings"
	"testing"

	"github.com/clipperhouse/displaywidth"

	"github.com/etcdkit/etcdkit/internal/output"
)

func on(columns int, show func(io.Writer)) string {
	var out strings.Builder
	show(output.Screen(&out, columns))
	return out.String()
}

func TestColumnsFitTheTerminal(t *testing.T) {
	const key = "/registry/apiextensions.k8s.io/customresourcedefinitions"
	keys := [][]string{{"all", "", ""}, {"/registry/é", "7", "1 KiB"}, {key, "12", "20 MiB"}}
	keyHeader := []string{"key", "keys", "bytes"}
	wide := "KEY                                                       KEYS  BYTES\n" +
		"all                                                             \n" +
		"/registry/é                                               7     1 KiB\n" +
		key + "  12    20 MiB\n"
	members := [][]string{
		{"m1", "https://10.0.0.1:2379", "leader", "12.3 ms of 1200 (14.1 ms of 99000)", ""},
		{"m2", "https://10.0.0.2:2379", "no answer", "-", "10.3 ms of 1200 (11.1 ms of 99000)"},
	}
	memberHeader := []string{"member", "endpoint", "ROLE", "fsync p99", "commit p99"}
	for name, tc := range map[string]struct {
		columns int
		header  []string
		rows    [][]string
		want    string
	}{
		"no terminal":  {0, keyHeader, keys, wide},
		"a wide one":   {200, keyHeader, keys, wide},
		"just enough":  {70, keyHeader, keys, wide},
		"a narrow one": {42, keyHeader, keys, "KEY                           KEYS  BYTES\nall                                 \n/registry/é                   7     1 KiB\n/registry/apie…cedefinitions  12    20 MiB\n-o wide shows the shortened cells in full\n"},
		"text moves below its row": {
			80, memberHeader, members,
			"MEMBER  ENDPOINT               ROLE       FSYNC P99\n    COMMIT P99\nm1      https://10.0.0.1:2379  leader     12.3 ms of 1200 (14.1 ms of 99000)\n" +
				"m2      https://10.0.0.2:2379  no answer  -\n    10.3 ms of 1200 (11.1 ms of 99000)\n",
		},
		"a long value stays whole": {
			70,
			[]string{"field", "value"},
			[][]string{{"sha-256", strings.Repeat("0", 64)}},
			"FIELD    VALUE\nsha-256  \n      " + strings.Repeat("0", 64) + "\n",
		},
		"characters of two columns": {
			0,
			[]string{"key", "keys"},
			[][]string{{"/日本", "1"}, {"/ab", "2"}},
			"KEY    KEYS\n/日本  1\n/ab    2\n",
		},
		"no rows": {80, memberHeader, nil, "MEMBER  ENDPOINT  ROLE  FSYNC P99  COMMIT P99\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got := on(tc.columns, func(w io.Writer) { output.Columns(w, tc.header, tc.rows) })
			if got != tc.want {
				t.Errorf("got\n%q\nwant\n%q", got, tc.want)
			}
		})
	}
}

// No table is wider than the terminal, and each one says if -o wide shows more.
func TestNoTableIsWiderThanTheTerminal(t *testing.T) {
	header := []string{"name", "cluster", "created", "state", "detail"}
	for _, detail := range []string{"v", strings.Repeat("v", 90), strings.Repeat("some words ", 9) + strings.Repeat("w", 50), strings.Repeat("日本=語,", 20)} {
		rows := [][]string{{strings.Repeat("heading", 5), "", "", "", ""}}
		for i := range 5 {
			rows = append(rows, []string{strings.Repeat("n", 15*i+1), strings.Repeat("c", 3*i+1), strings.Repeat("d", 30-6*i), "good", detail})
		}
		for columns := 20; columns < 160; columns++ {
			got := on(columns, func(w io.Writer) { output.Columns(w, header, rows, "created") })
			for line := range strings.Lines(got) {
				if n := displaywidth.String(strings.TrimSuffix(line, "\n")); n > columns {
					t.Fatalf("%d columns: a line of %d in\n%s", columns, n, got)
				}
			}
			if incomplete := strings.Contains(got, "…") || !strings.Contains(got, "CREATED"); incomplete != strings.Contains(got, "-o wide") {
				t.Fatalf("%d columns: wrong footer in\n%s", columns, got)
			}
			if strings.Contains(got, "n…") && strings.Contains(got, "CREATED") {
				t.Fatalf("%d columns: a name is shortened to keep an optional column:\n%s", columns, got)
			}
		}
	}
}

func TestATerminalGetsNoBox(t *testing.T) {
	const box = "┌──────┬────────┬───────┐\n│ NAME │ STATUS │ VALUE │\n├──────┼────────┼───────┤\n│   m1 │     ok │     1 │\n└──────┴────────┴───────┘\n"
	r := output.Result{Table: func() ([]string, [][]string) {
		return []string{"name", "status", "value"}, [][]string{{"m1", "ok", "1"}}
	}}
	for name, tc := range map[string]struct {
		columns int
		want    string
	}{
		"no terminal":            {0, box},
		"room for columns":       {24, "NAME  STATUS  VALUE\nm1    ok      1\n"},
		"no room for columns":    {18, "NAME  STATUS\nm1    ok\n-o wide also\n  shows: value\n"},
		"wide enough for others": {200, "NAME  STATUS  VALUE\nm1    ok      1\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got := on(tc.columns, func(w io.Writer) {
				if err := output.Table.Print(w, r); err != nil {
					t.Error(err)
				}
			})
			if got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}

func TestTheTitlesOfABoxKeepTheirNumbers(t *testing.T) {
	var out strings.Builder
	if err := output.Box(&out, []string{"member", "fsync p99"}, [][]string{{"m1", "2 ms"}}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "│ MEMBER │ FSYNC P99 │") {
		t.Errorf("got\n%s", out.String())
	}
}

func TestTextIsBrokenBetweenWords(t *testing.T) {
	const text = "warning  m1: the disk is slow\u00e9, see etcdkit disk check /var/lib/etcd"
	for name, tc := range map[string]struct {
		columns, indent int
		text, want      string
	}{
		"no terminal":              {0, 9, text, text + "\n"},
		"a wide one":               {80, 9, text, text + "\n"},
		"a narrow one":             {40, 9, text, "warning  m1: the disk is slow\u00e9, see\n         etcdkit disk check\n         /var/lib/etcd\n"},
		"a word that is too long":  {12, 2, "see /var/lib/etcd/member now", "see\n  /var/lib/etcd/member\n  now\n"},
		"its own indentation":      {20, 9, "         next: have a look at it", "         next: have\n         a look at\n         it\n"},
		"no room for words at all": {10, 9, text, text + "\n"},
		"no text":                  {80, 0, "", "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := on(tc.columns, func(w io.Writer) { output.Text(w, tc.indent, tc.text) }); got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}

func TestRemarksAreOmittedBeforeColumns(t *testing.T) {
	for columns, want := range map[int]string{
		80: "NAME  RESTARTS\nweb   812 (5m ago)\ndb    3 (1h ago)\n",
		16: "NAME  RESTARTS\nweb   812\ndb    3\n",
	} {
		got := on(columns, func(w io.Writer) {
			rows := output.NewRows(w, "name", "restarts")
			rows.Optional, rows.Remarked = []string{"restarts"}, "restarts"
			for _, row := range [][]string{{"web", "812 (5m ago)"}, {"db", "3 (1h ago)"}} {
				_, _ = rows.Add(row), rows.Flush()
			}
		})
		if got != want {
			t.Errorf("%d columns: got\n%swant\n%s", columns, got, want)
		}
	}
}
