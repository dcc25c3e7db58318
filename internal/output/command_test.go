//go:build unix

package output_test

import (
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/clipperhouse/displaywidth"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// A command is broken only between arguments and with a backslash, so that it can be pasted.
func TestAContinuedCommandKeepsItsArguments(t *testing.T) {
	args := []string{"etcdkit", "put", "it's a  key", `a\`, "--lease", "12", `say "a b"`, "", "--cacert", "/etc/etcd/ca.crt"}
	for columns := 25; columns < 60; columns += 3 {
		shown := on(columns, func(w io.Writer) { output.Advice(w, "", hint.Command(args...)) })
		for line := range strings.SplitSeq(shown, "\n") {
			if len(line) > columns {
				t.Errorf("wider than %d columns: %s", columns, line)
			}
		}
		got, err := exec.CommandContext(t.Context(), "sh", "-c", `etcdkit() { printf '%s|' etcdkit "$@"; }`+shown).Output()
		if err != nil || string(got) != strings.Join(args, "|")+"|" {
			t.Errorf("got %s, %v from%s", got, err, shown)
		}
	}
	for _, line := range []string{"  revisions 1 to 200, yesterday", "  etcdkit health # and a comment"} {
		if got := on(20, func(w io.Writer) { output.Command(w, line) }); got != line+"\n" {
			t.Errorf("got %q, want it unchanged", got)
		}
	}
}

func TestAFlagStaysWithItsValueAndANumberWithItsUnit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"to read, add --rev 170":  "to read, add|--rev 170",
		"to read it, use -w json": "to read it, use|-w json",
		"you may add --all to it": "you may add --all|to it",
		"with --all or --a, 170":  "with --all or --a,|170",
		"the default is of 1 s":   "the default is of|1 s",
		"it has freed (4.1 MiB)":  "it has freed|(4.1 MiB)",
		"it has removed 170 keys": "it has removed 170|keys",
	} {
		if got := strings.Join(output.Wrap(text, 19, 19), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestABackslashStaysOnItsLine(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 37)
	got := on(40, func(w io.Writer) { output.Command(w, "etcdkit put "+long+" value") })
	if want := "etcdkit put \\\n " + long + " \\\n  value\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The shell is the oracle: it must read the same arguments.
func TestAShellJoinsSplitWords(t *testing.T) {
	t.Parallel()
	for _, words := range []string{
		"--endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379 \\\n  next", `'a long name in quotes, with \ and "' 'it'\''s 世界世界世界'`, `"double \" and ' quotes" \ \ \ \ \ \ \ end`,
	} {
		arguments := func(words string) string {
			out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '<%s>' "+words).Output()
			if err != nil {
				t.Errorf("%v for\n%s", err, words)
			}
			return string(out)
		}
		for width := 8; width < 30; width += 3 {
			lines := output.SplitWords(words, width)
			if got, want := arguments(strings.Join(lines, "\n")), arguments(words); got != want {
				t.Errorf("%q gives %s, want %s", lines, got, want)
			}
			for _, l := range lines {
				if displaywidth.String(l) > width {
					t.Errorf("%q is wider than %d", l, width)
				}
			}
		}
	}
}
