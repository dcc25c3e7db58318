package output_test

import (
	"io"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
)

func members() output.Result {
	return output.Result{
		Table: func() ([]string, [][]string) {
			return []string{"name", "url", "status", "cluster", "lag", "note"}, [][]string{
				{"m1", "https://10.0.0.1:2379", "ok", "c0ffe", "0", ""},
				{"m2", "https://10.0.0.2:2379", "critical", "c0ffe", "12", ""},
			}
		},
		Optional: []string{"note", "cluster", "url", "lag"},
		Shared:   map[string]string{"cluster": "cluster", "url": "URL"},
		After:    func(w io.Writer) { output.Text(w, 0, "UNHEALTHY: m2") },
	}
}

func TestANarrowTerminalOmitsOptionalColumns(t *testing.T) {
	const (
		same  = "cluster c0ffe\n"
		after = "UNHEALTHY: m2\n"
		whole = "NAME  URL                    STATUS    CLUSTER  LAG  NOTE\n" +
			"m1    https://10.0.0.1:2379  ok        c0ffe    0    \n" +
			"m2    https://10.0.0.2:2379  critical  c0ffe    12   \n"
	)
	for name, tc := range map[string]struct {
		columns int
		format  output.Format
		want    string
	}{
		"a pipe":            {0, output.Simple, whole + after},
		"room for all":      {80, output.Simple, same + "NAME  URL                    STATUS    LAG\nm1    https://10.0.0.1:2379  ok        0\nm2    https://10.0.0.2:2379  critical  12\n" + after},
		"no room for a URL": {40, output.Simple, same + "NAME  STATUS    LAG\nm1    ok        0\nm2    critical  12\n-o wide also shows: url\n" + after},
		"all columns":       {80, output.Wide, whole + after},
		"a table": {
			40, output.Table,
			same + "NAME  STATUS    LAG\nm1    ok        0\nm2    critical  12\n-o wide also shows: url\n" + after,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := on(tc.columns, func(w io.Writer) {
				if err := tc.format.Print(w, members().ForPeople()); err != nil {
					t.Error(err)
				}
			})
			if got != tc.want {
				t.Errorf("got\n%s\nwant\n%s", got, tc.want)
			}
		})
	}
}

func TestALongLastCellIsBrokenBetweenWords(t *testing.T) {
	got := on(50, func(w io.Writer) {
		output.Columns(w, []string{"name", "result", "detail"}, [][]string{{"m1", "ok", "a long text that does not fit beside the other columns"}})
	})
	want := "NAME  RESULT  DETAIL\nm1    ok      a long text that does not fit beside\n              the other columns\n"
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestStatesAreColored(t *testing.T) {
	const green, red, end = "\x1b[32m", "\x1b[31m", "\x1b[0m"
	for _, format := range []output.Format{output.Simple, output.Table} {
		var out strings.Builder
		if err := format.Print(output.Colored(output.Guard(&out)), members().ForPeople()); err != nil {
			t.Fatal(err)
		}
		text := strings.ReplaceAll(out.String(), " ", "")
		for _, want := range []string{green + "ok" + end, red + "critical" + end, red + "UNHEALTHY" + end + ":m2\n", "c0ffe"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %q in %q", format, want, text)
			}
		}
		if n := strings.Count(text, "\x1b[3"); n != 3 {
			t.Errorf("%s: %d coloured words, want 3: %q", format, n, text)
		}
	}
}

func TestARowsTableOmitsOptionalColumns(t *testing.T) {
	got := on(20, func(w io.Writer) {
		rows := output.NewRows(w, "name", "size", "writer")
		rows.Optional = []string{"size"}
		for _, row := range [][]string{{"config", "10 KiB", "kubelet"}, {"other", "2 KiB", "me"}} {
			if err := rows.Add(row); err != nil {
				t.Error(err)
			}
		}
		if err := rows.Flush(); err != nil {
			t.Error(err)
		}
	})
	if want := "NAME    WRITER\nconfig  kubelet\nother   me\n"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestALongNameIsShortenedInItsMiddle(t *testing.T) {
	got := on(24, func(w io.Writer) {
		rows := output.NewRows(w, "name", "status")
		if rows.Add([]string{"metrics-server-lkfch7fcg2-drdgt", "Running"}) != nil || rows.Flush() != nil {
			t.Error("the row was not printed")
		}
		rows.Footer("")
	})
	if want := "NAME             STATUS\nmetrics…2-drdgt  Running\n-o wide shows the\n  shortened cells in\n  full\n"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestColumnsDoNotDependOnMeasurements(t *testing.T) {
	for _, rows := range [][][]string{
		{{"m1", "3.7.3", "-", "a"}},
		{{"m1", "3.7.3", "-", "a"}, {"m2", "3.7.3", "-", "b"}},
		{{"m1", "3.7.3", "1", "a"}, {"m2", "-", "-", "b"}},
	} {
		r := output.Result{
			Table:    func() ([]string, [][]string) { return []string{"name", "version", "lag", "url"}, rows },
			Optional: []string{"version", "lag"}, WideOnly: []string{"url"},
		}
		for format, want := range map[output.Format]string{output.Simple: "NAME  VERSION  LAG\n", output.Wide: "NAME  VERSION  LAG  URL\n"} {
			if got := on(80, func(w io.Writer) { _ = format.Print(w, r) }); !strings.HasPrefix(got, want) || strings.Contains(got, "wide") {
				t.Errorf("%s: got\n%s", format, got)
			}
		}
	}
}

func TestSeveralTablesMentionWideOnce(t *testing.T) {
	got := on(40, func(w io.Writer) {
		for range 2 {
			_ = output.Simple.Print(w, members().ForPeople())
		}
	})
	if strings.Count(got, "-o wide") != 1 {
		t.Errorf("got\n%s", got)
	}
}

func TestANarrowTableKeepsWhatMakesARowSpecial(t *testing.T) {
	for title, cell := range map[string]string{
		"Is Learner": "true", "is leader": "true", "role": "learner", "alarm": "NOSPACE", "errors": "alarm:CORRUPT", "error": "refused",
	} {
		header := []string{"name", "peer", "client", title, "version"}
		rows := [][]string{
			{"m1", "https://10.0.0.1:2380", "https://10.0.0.1:2379", "", "3.7.3"},
			{"m2", "https://10.0.0.2:2380", "https://10.0.0.2:2379", cell, "3.7.3"},
		}
		for _, optional := range [][]string{nil, {title, "peer"}} {
			for width := 20; width <= 80; width += 5 {
				got := on(width, func(w io.Writer) { output.Columns(w, header, rows, optional...) })
				if !strings.Contains(got, cell) || !strings.Contains(got, "m2") {
					t.Errorf("%d columns, optional %q: no %s in\n%s", width, optional, cell, got)
				}
			}
		}
	}
}
