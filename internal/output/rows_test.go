package output_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
)

func TestRowsArePrintedWhileTheyArrive(t *testing.T) {
	var out strings.Builder
	rows := output.NewRows(&out, "name\x1b", "size")
	for i := range 150 {
		if err := rows.Add([]string{fmt.Sprint("row\x1b", i), "1"}); err != nil {
			t.Fatal(err)
		}
	}
	if text := out.String(); !strings.HasPrefix(text, "NAME\\X1B   SIZE\nrow\\x1b0   1\n") || !strings.Contains(text, `row\x1b99`) {
		t.Errorf("the first rows are not printed:\n%s", text)
	}
	if err := rows.Flush(); err != nil || strings.Count(out.String(), "\n") != 151 {
		t.Errorf("got %v and\n%s", err, out.String())
	}
}

func TestAWiderRowStaysOnOneLine(t *testing.T) {
	for columns, want := range map[int]string{
		0:  "A  B  C\n1  2  3\nlonger  2  3\n",
		80: "A  B  C\n1  2  3\nlonger  2  3\n",
		5:  "A  B\n1  2\n…  2\n",
	} {
		var out strings.Builder
		var w io.Writer = &out
		if columns > 0 {
			w = output.Screen(&out, columns)
		}
		rows := output.NewRows(w, "a", "b", "c")
		for _, first := range []string{"1", "longer"} {
			if err := rows.Add([]string{first, "2", "3"}); err != nil {
				t.Fatal(err)
			}
			if err := rows.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		if out.String() != want {
			t.Errorf("%d columns: got\n%s\nwant\n%s", columns, out.String(), want)
		}
	}
}

// Long text gets lines of its own before a table is given up.
func TestTextWithoutRoomIsBelowItsRow(t *testing.T) {
	var out strings.Builder
	rows := output.NewRows(output.Screen(&out, 40), "last seen", "object", "size", "message")
	rows.Optional = []string{"size"}
	for _, row := range [][]string{
		{"5m", "pod/web-6d4b75cb6d-hwd2p", "1 KiB", "Back-off restarting failed container web"}, {"2h", "node/a", "1 KiB", "Starting"},
	} {
		if err := rows.Add(row); err != nil {
			t.Fatal(err)
		}
	}
	if err := rows.Flush(); err != nil {
		t.Fatal(err)
	}
	want := "LAST SEEN  OBJECT\n    MESSAGE\n5m         pod/web-6d4b75cb6d-hwd2p\n    Back-off restarting failed container\n    web\n2h         node/a\n    Starting\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

func TestRowsReturnTheErrorOfTheWriter(t *testing.T) {
	rows := output.NewRows(broken{}, "a")
	if err := rows.Flush(); err != nil {
		t.Errorf("without rows: got %v", err)
	}
	if err := rows.Add([]string{"1"}); err != nil {
		t.Errorf("a row that waits: got %v", err)
	}
	if err := rows.Flush(); err == nil {
		t.Error("the error is lost")
	}
}

func TestAge(t *testing.T) {
	for want, d := range map[string]time.Duration{
		"119s": 119 * time.Second, "2m": 2 * time.Minute, "5m10s": 310 * time.Second, "47h": 47 * time.Hour, "2d1h": 49 * time.Hour, "2y70d": 800 * 24 * time.Hour,
	} {
		if got := output.Age(d); got != want {
			t.Errorf("%v: got %s, want %s", d, got, want)
		}
	}
}

func TestRowsShowStatesInColour(t *testing.T) {
	var out strings.Builder
	rows := output.NewRows(output.Colored(&out), "name", "status")
	if err := errors.Join(rows.Add([]string{"web", "CrashLoopBackOff"}), rows.Add([]string{"running", "Running"}), rows.Flush()); err != nil {
		t.Fatal(err)
	}
	if want := "\x1b[1mNAME\x1b[0m \x1b[1mSTATUS\x1b[0m\nweb       \x1b[31mCrashLoopBackOff\x1b[0m\nrunning   \x1b[32mRunning\x1b[0m\n"; strings.Join(strings.Fields(out.String()), " ") != strings.Join(strings.Fields(want), " ") {
		t.Errorf("got %q", out.String())
	}
}

// Texts with and without other characters than ASCII are shortened at the same places.
func TestAbridgeKeepsBothEnds(t *testing.T) {
	t.Parallel()
	const text = "0123456789-abcdefghij"
	for width := range len(text) {
		got, want := output.Abridge(text, width), output.Abridge(strings.Replace(text, "-", "é", 1), width)
		if got != want {
			t.Errorf("%d columns: got %q, want %q", width, got, want)
		}
	}
}
