package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Exit codes of the native dialect, see docs/scripting.md.
const (
	ExitOK         = 0
	ExitFailed     = 1
	ExitUsage      = 2
	ExitVerdict    = 3
	ExitCannotTell = 4
	ExitGuard      = 5
	exitSignal     = 128 // plus the signal's number
)

// Report prints the error of a command and returns the exit code. It is the only
// function of the native tree that does either.
func (a *App) Report(cmd string, err error) int {
	if err == nil {
		return ExitOK
	}
	if child, ok := errors.AsType[*cli.ChildExit](err); ok {
		return child.Code
	}
	code := a.exitCode(err)
	a.Witness.Note(func(o *cli.Outcome) { o.Err, o.Message = err, errorText(err) })
	if _, ok := cli.Core(err).(shownError); ok { //nolint:errorlint // a wrapped one has more to say
		return code
	}
	if stopped, ok := err.(*cli.SignalError); ok && a.endless && stopped.Signal == syscall.SIGINT { //nolint:errorlint // a wrapped one has more to say
		return code
	}
	next := a.NextStep(hint.Of(err))
	switch {
	case next != "":
	case errors.Is(err, fs.ErrPermission) && os.Geteuid() > 0:
		next = "run the command with sudo, or as the owner of the file"
	case code == ExitUsage && !text.IsFault(err):
		next = "read the help:" + hint.Command(append(strings.Fields(cmd), "--help")...)
	}
	if stored := a.Global.StoredPassword(); stored != "" && etcd.Is(err, rpctypes.ErrAuthFailed) {
		next = a.NextStep("if the password has changed: "+stored) + "\n" + next
	}
	if strings.Contains(err.Error(), rpctypes.ErrUserEmpty.Error()) { // gRPC delivers only etcd's text
		next = strings.TrimSpace(a.Global.UnusedLoginHint() + "\n" + next)
	}
	if leftOut := a.Global.LeftOutHint(); a.ran && mayLackContext(code) && !strings.Contains(next, leftOut) {
		next = strings.TrimPrefix(next+"\n"+leftOut, "\n")
	}
	a.Witness.Note(func(o *cli.Outcome) { o.Next = next })
	if cli.Signal(err) == 0 {
		a.NoteDiscovery()
		a.printError(err, next, code)
		return code
	}
	printed := make(chan struct{})
	go func() { defer close(printed); a.printError(err, next, code) }()
	select {
	case <-printed:
	case <-time.After(reportTime):
	}
	return code
}

// mayLackContext reports whether the settings of a context could have prevented an exit code. A verdict and a
// safety check are about a cluster that has answered.
func mayLackContext(code int) bool {
	return code == ExitFailed || code == ExitUsage || code == ExitCannotTell
}

// Shown marks a bad verdict with which a brief report has ended, so that [App.Report] does not repeat it
// on the same terminal.
func (a *App) Shown(verdict error) error {
	if !errors.Is(verdict, cli.ErrVerdict) || !a.Brief() || !a.OutTTY || !a.Live {
		return verdict
	}
	return shownError{verdict}
}

type shownError struct{ error }

func (e shownError) Unwrap() error { return e.error }

// reportTime limits how long a program that a signal ends waits for a terminal that no longer accepts output.
const reportTime = 5 * time.Second

func (a *App) printError(err error, next string, code int) {
	// If a flag does not parse, a.Format is not set yet.
	if (a.Format == output.JSON && a.selected.template == nil) || a.Global.WriteOut == string(output.JSON) {
		_ = json.NewEncoder(a.Err).Encode(failure{Error: errorText(err), Hint: next, Steps: a.nextSteps(hint.StepsOf(err)), ExitCode: code})
		return
	}
	label := "error: "
	switch core := cli.Core(err).(type) { //nolint:errorlint // a wrapped one has more to say
	case *cli.Difference:
		if a.Live {
			label = ""
		}
	case *cli.Pending:
		label = "pending: "
	case *cli.SignalError:
		if a.Live && core.Signal == syscall.SIGINT {
			fmt.Fprintln(a.Err) // after the ^C
			label, err = "", errors.New("interrupted")
		}
	}
	a.printMessage(label, errorText(err))
	for _, one := range splitHints(next) {
		a.printMessage("hint: ", one)
	}
}

// splitHints returns each explanation of a next step together with its commands. Without a label of its own,
// an explanation would look like output.
func splitHints(next string) (hints []string) {
	for line := range strings.SplitSeq(next, "\n") {
		switch {
		case hint.IsCommand(line) && len(hints) > 0:
			hints[len(hints)-1] += "\n" + line
		case line != "":
			hints = append(hints, line)
		}
	}
	return hints
}

// failure is an error in JSON, on standard error.
type failure struct {
	Error    string     `json:"error"`
	Hint     string     `json:"hint,omitempty"`
	Steps    hint.Steps `json:"steps,omitempty"` // the hint as values, for common incidents
	ExitCode int        `json:"exitCode"`
}

func (a *App) exitCode(err error) int {
	switch {
	case cli.Signal(err) != 0:
		return exitSignal + int(cli.Signal(err))
	case !a.ran, errors.Is(err, cli.ErrUsage):
		return ExitUsage
	case errors.Is(err, cli.ErrVerdict):
		return ExitVerdict
	case errors.Is(err, cli.ErrCannotTell):
		return ExitCannotTell
	case errors.Is(err, cli.ErrGuard):
		return ExitGuard
	}
	return ExitFailed
}

// errorText returns the error's text on one line, without grpc's prefix and the name of the system call stat.
func errorText(err error) string {
	message := err.Error()
	if s, ok := status.FromError(err); ok && s.Message() != "" {
		message = s.Message()
	}
	if p, ok := errors.AsType[*fs.PathError](err); ok && p.Op == "stat" {
		message = strings.Replace(message, p.Error(), p.Path+": "+p.Err.Error(), 1)
	}
	return strings.Join(strings.Split(strings.TrimSpace(withoutGRPCText(message)), "\n"), "; ")
}

// withoutGRPCText replaces the words of gRPC in a message.
func withoutGRPCText(message string) string {
	if !strings.Contains(message, "desc = ") && !strings.Contains(message, "transport: ") && !strings.Contains(message, "error reading from server") {
		return message
	}
	for _, r := range [][2]string{
		{`rpc error: code = \w+ desc = (\S)`, "$1"},
		{`closing transport due to: .*?, received prior goaway: code: NO_ERROR(, debug data: "\w*")?`, "the member has closed the connection"},
		{`connection error: desc = "((?:[^"\\]|\\.)*)"`, "$1"},
		{`transport: Error while dialing: (?:dial tcp (\S+ )connect: )?`, "$1"},
		{`error reading from server: EOF`, "the connection was lost"},
	} {
		message = regexp.MustCompile(r[0]).ReplaceAllString(message, r[1])
	}
	return message
}

// Logger returns the log of the client library. It discards everything unless --debug
// is set.
func (a *App) Logger() *zap.Logger {
	if !a.Global.Debug {
		return zap.NewNop()
	}
	enc := zapcore.NewConsoleEncoder(zap.NewDevelopmentEncoderConfig())
	return zap.New(zapcore.NewCore(enc, zapcore.AddSync(a.Err), zap.DebugLevel))
}
