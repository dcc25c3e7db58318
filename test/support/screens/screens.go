// Package screens compares what a command shows on a terminal with a golden file.
package screens

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/golden"
)

// Check prints a result for people on terminals of 80 and 140 columns, and compares the
// screens with testdata/screens/NAME.txt.
func Check(t *testing.T, name string, r output.Result) {
	t.Helper()
	var all bytes.Buffer
	for _, columns := range []int{80, 140} {
		var shown bytes.Buffer
		if err := output.Simple.Print(output.Screen(&shown, columns), r.ForPeople()); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(shown.String()) {
			isCommand := strings.HasPrefix(strings.TrimLeft(line, " "), "etcdkit ") // is never broken, so that it can be copied
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > columns && !isCommand {
				t.Errorf("%s: a line of %d on %d columns: %s", name, n, columns, line)
			}
		}
		fmt.Fprintf(&all, "--- %d columns ---\n%s", columns, shown.String())
	}
	path := filepath.Join("testdata", "screens", name+".txt")
	if golden.Update() {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, all.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(want, all.Bytes()) {
		t.Errorf("%s: %v: got\n%s\nwant\n%s\n%s", name, err, all.String(), want, golden.Hint)
	}
}

// CheckWrapped checks that the sentences of a long text were broken between words, and not left to the terminal.
func CheckWrapped(t *testing.T, text string, width int) {
	t.Helper()
	if len(text) < width {
		t.Errorf("only %q", text)
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if len(line) > width && !strings.HasPrefix(line, "  etcdkit ") {
			t.Errorf("a line has %d columns: %s", len(line), line)
		}
	}
}
