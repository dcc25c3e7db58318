package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/output"
)

// tree is what the commands of one program share.
type tree struct {
	*app.App
	cmd      *cobra.Command // the running command, nil before it runs
	printing printing
	added    Additions // empty under upstream's name

	visited   map[string]uint64 // with --cluster: the member that must answer at each endpoint
	unvisited int               // with --cluster: number of members that share their URL with another one
}

func (t *tree) upstream() bool { return t.Dialect == cli.Upstream }

// run adapts fn to cobra in either dialect. Under upstream's name, cobra prints the
// errors before fn, and report prints those of fn.
func (t *tree) run(fn func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return app.TrackRunning(&t.cmd, func(cmd *cobra.Command, args []string) error { return t.runIn(cmd, args, fn) })
}

// runIn calls fn as the dialect requires. Under upstream's name, a command prints
// nothing after a signal, unless it returns an app.CodeError.
func (t *tree) runIn(cmd *cobra.Command, args []string, fn func(context.Context, []string) error) error {
	if !t.upstream() {
		t.WaitLikeUpstream(cmd)
		err := t.Run(fn)(cmd, args)
		if both, ok := errors.AsType[*rewordedError](err); ok {
			return both.native
		}
		if bad, ok := errors.AsType[*app.CodeError](err); ok && bad.Code == exitBadArgs {
			err = cmp.Or(cli.Usage(app.MissingArgument(cmd, args)), cli.Usage(app.SurplusArguments(cmd, args)), err)
		}
		return err
	}
	err := fn(cmd.Context(), args)
	if _, coded := errors.AsType[*app.CodeError](err); coded || err == nil {
		return err
	}
	if cause := context.Cause(cmd.Context()); cli.Signal(cause) != 0 {
		return cause
	}
	return err
}

// group returns a command that only has subcommands. Under upstream's name, an unknown
// subcommand prints the help and succeeds. Natively, it is a usage error.
func (t *tree) group(use, short, groupID string, subs ...*cobra.Command) *cobra.Command {
	if t.upstream() {
		c := &cobra.Command{Use: use, Short: short, GroupID: groupID}
		c.AddCommand(subs...)
		return c
	}
	c := t.Group(use, short, subs...)
	c.GroupID = groupID
	return c
}

// withNative adds a native subcommand to group, unless build is nil.
func (t *tree) withNative(group *cobra.Command, build func(*app.App) *cobra.Command) *cobra.Command {
	if build != nil {
		native := build(t.App)
		group.AddCommand(native)
		app.KeepAbbreviations(group, native.Name())
	}
	return group
}

// offer declares the output formats of cmd: simple, json, yaml and more. If more is
// empty, cmd also supports table. Natively, other formats are refused before anything
// is sent.
func (t *tree) offer(cmd *cobra.Command, more ...output.Format) *cobra.Command {
	switch {
	case !t.Dialect.RefusesEarly():
		return cmd
	case len(more) == 0:
		return app.Formats(cmd, output.Standard()...)
	}
	if slices.Contains(more, output.Table) {
		more = append(more, output.Wide)
	}
	return app.Formats(cmd, append([]output.Format{output.Simple, output.JSON, output.YAML}, more...)...)
}

// tooMany refuses arguments beyond the first n, which upstream ignores.
func (t *tree) tooMany(args []string, n int) error {
	if t.Dialect.IgnoresExtraArguments() || len(args) <= n {
		return nil
	}
	return cli.Usage(app.TooManyArguments(t.cmd, n, len(args)))
}

// Exit codes of etcdctl. Natively they are usage errors or plain failures.
const (
	exitError         = 1
	exitBadConnection = 2
	exitInvalidInput  = 3
	exitBadFeature    = 4
	exitInterrupted   = 5
	exitBadArgs       = 128
)

// coded returns err with upstream's exit code.
func coded(code int, err error) error {
	usage := code == exitBadArgs || code == exitInvalidInput || code == exitBadFeature
	return &app.CodeError{Code: code, Err: err, Usage: usage}
}

// codedf returns an error with a formatted message and upstream's exit code.
func codedf(code int, format string, args ...any) error {
	return coded(code, fmt.Errorf(format, args...))
}

// badArgs returns an error for invalid arguments.
func badArgs(format string, args ...any) error { return codedf(exitBadArgs, format, args...) }

// rewordedError is a usage error of upstream, with the one that etcdkit reports in its place.
type rewordedError struct {
	error
	native error
}

func (e *rewordedError) Unwrap() error { return e.error }

// reworded adds etcdkit's message to a usage error of upstream that does not say what is valid.
func reworded(upstream error, format string, args ...any) error {
	return &rewordedError{upstream, cli.Usagef(format, args...)}
}

// inDialect returns the error to print for a line that a person can type again.
func (t *tree) inDialect(err error) error {
	if both, ok := errors.AsType[*rewordedError](err); ok && !t.upstream() {
		return both.native
	}
	return err
}

// errPrinted is returned for errors that are already printed.
var errPrinted = errors.New("already printed")

// report prints err like etcdctl, unless it is already printed, and returns the exit
// code.
func (t *tree) report(err error) int {
	return t.ReportUpstream(err, t.cmd == nil || errors.Is(err, errPrinted))
}

// details returns the long help of a command, or "" under upstream's name: it describes
// guards, flags and exit codes that only etcdkit has.
func (t *tree) details(long string) string {
	if t.upstream() {
		return ""
	}
	return long
}
