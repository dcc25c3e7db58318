package cli_test

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// As in etcdctl, a password can come from a pipe or a file.
func TestPromptPasswordReadsOneLine(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		in   io.Reader
		want string
		fail error
	}{
		"a line":                 {strings.NewReader(" secret \nmore\n"), "secret", nil},
		"a line without its end": {strings.NewReader("secret"), "secret", nil},
		"a broken input":         {failing{}, "", io.ErrClosedPipe},
	} {
		var out, errs strings.Builder
		got, err := (&cli.Env{In: tc.in, Out: &out, Err: &errs}).PromptPassword("Password: ")
		if got != tc.want || !errors.Is(err, tc.fail) || out.String()+errs.String() != "Password: \n" {
			t.Errorf("%s: got %q, %v after %q%q; want %q, %v", name, got, err, out.String(), errs.String(), tc.want, tc.fail)
		}
	}
}

// A signal at the prompt ends etcdctl with the code 255.
func TestASignalEndsThePasswordPrompt(t *testing.T) {
	t.Parallel()
	never, writer := io.Pipe()
	defer writer.Close()
	env := &cli.Env{In: never, Out: io.Discard, Notify: func(parent context.Context, _ ...os.Signal) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancelCause(parent)
		cancel(&cli.SignalError{Signal: syscall.SIGINT})
		return ctx, func() {}
	}}
	_, err := env.PromptPassword("Password: ")
	if exit, ok := errors.AsType[*cli.ChildExit](err); !ok || exit.Code != 255 {
		t.Errorf("got %v, want the exit code 255", err)
	}
}

// Without a terminal, stty says so, as with etcdctl: before and after the password.
func TestAPipeIsNoTerminalForAPassword(t *testing.T) {
	t.Parallel()
	in, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	if _, err := writer.WriteString("secret\n"); err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	var errs strings.Builder
	got, err := (&cli.Env{In: in, Out: io.Discard, Err: &errs}).PromptPassword("Password: ")
	if got != "secret" || err != nil || strings.Count(errs.String(), "stty: ") != 2 {
		t.Errorf("got %q, %v, and %q; want the password, and two messages of stty", got, err, errs.String())
	}
}

// A terminal does not show the password, but what is typed after it, also after an interrupt.
func TestATerminalDoesNotShowThePassword(t *testing.T) {
	t.Parallel()
	for typed, want := range map[string]string{"opensesame\n": `got "opensesame", <nil>`, "opens\x03": `got "", the command exited with code 255`} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `trap : INT; "$0"; stty -a`, os.Args[0])
		cmd.Env = append(os.Environ(), asProgram+"=asks for a password")
		term := pty.Start(t, 80, cmd)
		term.Wait("Password: ")
		term.Type(typed)
		term.Wait(want)
		shown := term.End()
		before, after, _ := strings.Cut(shown, want)
		if strings.Contains(before, "open") || strings.Count(shown, "Password: ") != 1 || !strings.Contains(after, " echo ") {
			t.Errorf("the terminal shows %q, want one prompt, no password, and that it shows typed text again", shown)
		}
	}
}

// Progress and line editing need a terminal that can move its cursor.
func TestWhatATerminalCanDo(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ shell, kind, want string }{
		"a terminal":                   {`"$0"`, "xterm", "progress true, editor true, width 80"},
		"one without a movable cursor": {`"$0"`, "dumb", "progress false, editor false, width 80"},
		"standard input is a pipe":     {`: | "$0"`, "xterm", "progress true, editor false, width 80"},
		"standard output is a pipe":    {`"$0" | cat`, "xterm", "progress true, editor false, width 0"},
		"standard error is a file":     {`"$0" 2>/dev/null`, "xterm", "progress false, editor true, width 80"},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", tc.shell, os.Args[0])
		cmd.Env = append(os.Environ(), asProgram+"=describes its terminal", "TERM="+tc.kind)
		if shown := pty.Start(t, 80, cmd).End(); !strings.Contains(shown, tc.want) {
			t.Errorf("%s: got %q, want %q", name, shown, tc.want)
		}
	}
}

func TestACrashLeavesTheTerminalAsItWas(t *testing.T) {
	t.Parallel()
	for crash, cause := range map[string]string{
		"a bug":                            "panic: a bug",
		strconv.Itoa(int(syscall.SIGABRT)): "SIGABRT",
		strconv.Itoa(int(syscall.SIGSEGV)): "SIGSEGV",
		strconv.Itoa(int(syscall.SIGBUS)):  "SIGBUS",
		strconv.Itoa(int(syscall.SIGKILL)): "",
	} {
		// The pipe on descriptor 9 stays open until the program and its children have ended.
		cmd := exec.CommandContext(t.Context(), "sh", "-c",
			`before=$(stty -g); "$0" "$1" 9>&1 | cat; [ "$(stty -g)" = "$before" ] && echo same settings`, os.Args[0], crash)
		cmd.Env = append(os.Environ(), asProgram+"=crashes on its page", "TERM=xterm")
		term := pty.Start(t, 80, cmd)
		term.End()
		_, after, _ := strings.Cut(term.Raw(), "\x1b[?25h\x1b[?1049l")
		if !strings.Contains(after, cause) || !strings.Contains(after, "same settings") {
			t.Errorf("%s: the first page shows %q, want %q and the same settings", crash, after, cause)
		}
	}
}

// A shell with job control takes the terminal back at once, and dash does not reset it.
func TestAKillLeavesTheTerminalAsItWasInAShellWithJobs(t *testing.T) {
	t.Parallel()
	const script = `set -m; before=$(stty -g); "$0" 9; until [ "$(stty -g)" = "$before" ]; do sleep 0.05; done; echo same settings`
	for range 5 {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script, os.Args[0])
		cmd.Env = append(os.Environ(), asProgram+"=crashes on its page", "TERM=xterm")
		pty.Start(t, 80, cmd).Wait("same settings")
	}
}
