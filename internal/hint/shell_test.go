package hint_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// A shell takes apart what ShellLine joined.
func TestAShellReadsWhatShellLineWrites(t *testing.T) {
	t.Parallel()
	args := []string{"a b", "", "it's", "$(touch x)", "`x`", "a;b", "~", "*", "back\\slash", "two\nlines", "a\tb", "#", "a=b", "{a,b}", "!x", "c\rd"}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\0' `+hint.ShellLine(args...)).Output()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(out), strings.Join(args, "\x00")+"\x00"; got != want {
		t.Errorf("the shell reads %q, want %q", got, want)
	}
}

// A command with a value in it is put together by ShellLine alone, so that no
// path and no name means anything to the shell that it is pasted into.
func TestCommandsInMessagesAreQuoted(t *testing.T) {
	t.Parallel()
	filled := regexp.MustCompile(`\betcdkit [a-z][a-zA-Z -]*(%[svqd]| $)`)
	eachLiteral(t, func(position, text string) {
		if filled.MatchString(text) && text != "signed by etcdkit with " {
			t.Errorf("%s: %q: use hint.ShellLine", position, text)
		}
	})
}

// eachLiteral calls visit for every string literal of the program.
func eachLiteral(t *testing.T, visit func(position, text string)) {
	t.Helper()
	err := filepath.WalkDir("../..", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && (e.Name() == "test" || e.Name() == "gen" || e.Name() == "bin"):
			return fs.SkipDir
		case e.IsDir(), !strings.HasSuffix(path, ".go"), strings.HasSuffix(path, "_test.go"):
			return nil
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				if text, err := strconv.Unquote(lit.Value); err == nil {
					visit(files.Position(lit.Pos()).String(), text)
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Text from outside stays one argument of a suggested command, in sh, zsh and fish.
func TestAnArgumentCannotLeaveItsQuotes(t *testing.T) {
	t.Parallel()
	args := []string{`x\';echo OUT;#`, `a\\b`, `end\`, `C:\dir`, `it's`, "two\n  lines"}
	line := hint.ShellLine(append([]string{"printf", "%s|"}, args...)...)
	want := strings.Join(args, "|") + "|"
	for _, shell := range []string{"sh", "zsh", "fish"} {
		if _, err := exec.LookPath(shell); err != nil {
			t.Logf("%s is not installed", shell)
			continue
		}
		if got, err := exec.CommandContext(t.Context(), shell, "-c", line).Output(); err != nil || string(got) != want {
			t.Errorf("%s: %v, got %s, want %s", shell, err, got, want)
		}
	}
	if strings.Contains(line, "\n"+hint.Indent) || len(hint.Words(line+" last")) != len(args)+3 {
		t.Errorf("%s has an indented line, or its quotes are misread", line)
	}
}

func TestShellWordsReadsOnlyWhatShellLineWrites(t *testing.T) {
	t.Parallel()
	args := []string{"a b", "", "it's", "$(touch x)", `back\slash\`, `\'`, "--a=b c", "=x"}
	if got, ok := hint.ShellWords(hint.ShellLine(args...)); !ok || !slices.Equal(got, args) {
		t.Errorf("got %q, %t", got, ok)
	}
	for _, line := range []string{"a && b", "a | b", "a $HOME", "a 'b", `a "b"`, "a  b", "a <file>", `a \`} {
		if got, ok := hint.ShellWords(line); ok {
			t.Errorf("%s: got %q", line, got)
		}
	}
}
