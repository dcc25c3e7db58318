package utl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// tree is the state that the commands of one program share.
type tree struct {
	*app.App
	lockWait time.Duration
	source   sources.Flags  // see bindSource
	cmd      *cobra.Command // the one that runs, nil before

	etcdctl35 bool // see ExtendEtcdctl
}

func (t *tree) upstream() bool { return t.Dialect == cli.Upstream }

// bindTimeout defines the flag that limits the wait for a file lock. Under
// upstream's name it is a global flag, natively a flag of commands that open files.
func (t *tree) bindTimeout(fs *pflag.FlagSet) {
	fs.DurationVar(&t.lockWait, "timeout", 10*time.Second, "time to wait for a file locked by a running etcd; 0 to wait forever")
}

// native completes a command for the etcdkit tree: its help, the --timeout flag,
// the number of its arguments and its formats.
func (t *tree) native(cmd *cobra.Command, long, example string, args cobra.PositionalArgs, more ...output.Format) *cobra.Command {
	if t.upstream() {
		return cmd
	}
	t.bindTimeout(cmd.Flags())
	cmd.Long, cmd.Example, cmd.Args = long, example, args
	return app.Formats(cmd, append(output.Standard(), more...)...)
}

// run adapts fn to cobra in either dialect. Under upstream's name, cobra prints
// errors that happen before fn, and report prints the errors of fn.
func (t *tree) run(fn func(ctx context.Context, args []string) error) func(*cobra.Command, []string) error {
	return app.TrackRunning(&t.cmd, t.Run(fn))
}

// Exit codes of etcdutl.
const (
	exitBadFeature = 4
	exitBadArgs    = 128
)

// coded returns a usage error with upstream's exit code.
func coded(code int, err error) error { return &app.CodeError{Code: code, Err: err, Usage: true} }

// badArgs returns a usage error.
func badArgs(format string, args ...any) error {
	return coded(exitBadArgs, fmt.Errorf(format, args...))
}

// report prints err under the name etcdutl and returns the exit code. It repeats
// errors that cobra has printed already, as upstream does.
func (t *tree) report(err error) int { return t.ReportUpstream(err, false) }

// checkFormat rejects an unknown format at the same point as upstream: after the
// check of the arguments.
func (t *tree) checkFormat() error {
	if !t.upstream() {
		return nil
	}
	if !slices.Contains(app.UpstreamFormats(), t.Global.WriteOut) {
		return coded(exitBadFeature, errors.New("unsupported output format"))
	}
	t.Format = output.Format(t.Global.WriteOut)
	return nil
}

// print prints a result. Under upstream's name, JSON is on one line, and an
// unsupported format is an error only after the work is done.
func (t *tree) print(r output.Result) error {
	if t.upstream() && t.Format == output.JSON {
		b, err := json.Marshal(r.JSON)
		if err != nil {
			return fmt.Errorf("print json: %w", err)
		}
		_, err = t.Out.Write(append(b, '\n'))
		return err
	}
	err := t.Print(r)
	if missing, ok := errors.AsType[*output.MissingError](err); ok {
		return coded(exitBadFeature, fmt.Errorf("%s not supported as output format", missing.Format))
	}
	return err
}

// meter shows the progress of a job, natively.
func (t *tree) meter(job string) (update progress.Func, done func()) {
	if t.upstream() {
		return progress.Discard, func() {}
	}
	return sources.Meter(t.App, job)
}

// log returns the logger for upstream's packages. It writes to standard error under
// upstream's name, and natively only with --debug.
func (t *tree) log() *zap.Logger {
	if !t.upstream() {
		return t.Logger()
	}
	enc := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{
		TimeKey: "ts", LevelKey: "level", NameKey: "logger", CallerKey: "caller", MessageKey: "msg", StacktraceKey: "stacktrace",
		LineEnding:     zapcore.DefaultLineEnding,
		EncodeLevel:    zapcore.LowercaseLevelEncoder,
		EncodeTime:     zapcore.RFC3339TimeEncoder,
		EncodeDuration: zapcore.StringDurationEncoder,
		EncodeCaller:   zapcore.ShortCallerEncoder,
	})
	return zap.New(zapcore.NewCore(enc, zapcore.AddSync(t.Err), zap.InfoLevel), zap.AddCaller())
}

// require marks flags as required under upstream's name. Natively the command
// checks them itself, because cobra ignores values from the environment.
func (t *tree) require(cmd *cobra.Command, flags ...string) {
	if !t.upstream() {
		return
	}
	for _, f := range flags {
		app.Must(cmd.MarkFlagRequired(f))
	}
}

// missing returns an error if a required flag is empty.
func missing(flag, value string) error {
	if value == "" {
		return cli.Usagef("--%s is required", flag)
	}
	return nil
}
