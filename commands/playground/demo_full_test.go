//go:build full && linux

package playground_test

import (
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/creack/pty"
)

// The demo is the first thing that many people run.
func TestEachStepOfTheDemoFitsOneScreen(t *testing.T) {
	t.Parallel()
	const columns, rows = 80, 24
	demo := exec.CommandContext(t.Context(), "sh", "-c", "TERM=xterm make -C .. demo </dev/null") // without input, it does not pause
	terminal, err := pty.StartWithSize(demo, &pty.Winsize{Cols: columns, Rows: rows})
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	raw, _ := io.ReadAll(terminal) // a terminal ends with an error
	invisible := regexp.MustCompile(`(?m)^.*\r|\x1b\[[0-9;?]*[A-Za-z]`)
	out, _, complete := strings.Cut(invisible.ReplaceAllString(strings.ReplaceAll(string(raw), "\r\n", "\n"), ""), "\nThe demo is complete.")
	steps := regexp.MustCompile(`\n\d+/\d+  `).Split(out, -1)[1:]
	if err := demo.Wait(); err != nil || !complete || len(steps) == 0 {
		t.Fatalf("%v\n%s", err, out)
	}
	if last := steps[len(steps)-1]; !strings.Contains(last, "\npaid\n") {
		t.Errorf("the restored cluster lacks the rescued order:\n%s", last)
	}
	for i, step := range steps {
		used := 0
		for line := range strings.SplitSeq(step, "\n") { // the last line is for the prompt
			used += 1 + (utf8.RuneCountInString(line)-1)/columns
		}
		if used > rows {
			t.Errorf("step %d has %d rows:\n%s", i+1, used, step)
		}
	}
}
