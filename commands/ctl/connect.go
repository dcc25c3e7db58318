package ctl

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// connection returns the settings of the connection. Under upstream's name, it also
// reads the environment, so a timeout taken before sees only the flag.
func (t *tree) connection() (etcd.Config, error) {
	if !t.upstream() {
		return t.Connection()
	}
	log := t.upstreamLog()
	if err := settings.FillUpstream(t.inheritedFlags(), t.Env, log); err != nil {
		return etcd.Config{}, coded(exitError, errors.Join(err, errPrinted))
	}
	t.setGRPCLog()
	c, err := t.Global.UpstreamConnection(func(flag string) bool { return t.cmd.Flags().Changed(flag) }, t.Env)
	if empty, ok := errors.AsType[*settings.EmptyFileError](err); ok {
		return c, coded(exitBadArgs, empty)
	}
	if err != nil {
		return c, err
	}
	if !slices.Contains(app.UpstreamFormats(), t.Global.WriteOut) {
		return c, codedf(exitBadFeature, "unsupported output format")
	}
	t.Format = output.Format(t.Global.WriteOut)
	c.Log = log.Named("etcd-client")
	return c, nil
}

// passwordFirst reads the password of this user from standard input, if
// --password-file is -, before other data is read from there.
func (t *tree) passwordFirst() error {
	if t.upstream() || t.Global.PasswordFile != "-" {
		return nil
	}
	_, err := t.Settings()
	return err
}

// inheritedFlags are the flags that variables can set under upstream's name. For
// watch, they include two variables that have no flag.
func (t *tree) inheritedFlags() *pflag.FlagSet {
	fs := t.cmd.InheritedFlags()
	if t.cmd.Name() != "watch" {
		return fs
	}
	all := pflag.NewFlagSet("watch", pflag.ContinueOnError)
	all.AddFlagSet(fs)
	for _, name := range []string{"watch-key", "watch-range-end"} {
		all.AddFlag(&pflag.Flag{Name: name, Value: ignored{}})
	}
	return all
}

// ignored is the value of a flag that exists only for its variable.
type ignored struct{}

func (ignored) String() string   { return "" }
func (ignored) Set(string) error { return nil }
func (ignored) Type() string     { return "" }

// client connects to all endpoints. The caller closes the client.
func (t *tree) client(ctx context.Context) (*clientv3.Client, error) {
	c, err := t.connection()
	if err != nil {
		return nil, err
	}
	return t.dial(ctx, c)
}

// dial opens a client for c. Work on it ends with ctx.
func (t *tree) dial(ctx context.Context, c etcd.Config) (*clientv3.Client, error) {
	if !t.upstream() {
		return t.Dial(ctx, c)
	}
	cfg, err := c.Client()
	if err != nil {
		return nil, coded(exitBadArgs, err)
	}
	cfg.Context = ctx
	client, err := clientv3.New(cfg)
	if err != nil {
		return nil, coded(exitBadConnection, err)
	}
	return client, nil
}

// upstreamLog is the log of etcdctl and of the client library in it: one line
// of JSON for each warning, on standard error.
func (t *tree) upstreamLog() *zap.Logger {
	level := zap.InfoLevel
	_ = level.Set(t.Getenv("ETCD_CLIENT_DEBUG")) // an invalid level means info
	enc := zapcore.NewJSONEncoder(zapcore.EncoderConfig{
		TimeKey: "ts", LevelKey: "level", NameKey: "logger", CallerKey: "caller", MessageKey: "msg", StacktraceKey: "stacktrace",
		EncodeLevel:    zapcore.LowercaseLevelEncoder,
		EncodeTime:     zapcore.TimeEncoderOfLayout("2006-01-02T15:04:05.000000Z0700"),
		EncodeDuration: zapcore.StringDurationEncoder,
		EncodeCaller:   zapcore.ShortCallerEncoder,
	})
	core := zapcore.NewCore(enc, zapcore.AddSync(t.Err), level)
	return zap.New(zapcore.NewSamplerWithOptions(core, time.Second, 100, 100), zap.AddCaller(), zap.AddStacktrace(zap.ErrorLevel))
}

// setGRPCLog sends grpc's errors to standard error. With --debug, it prints the
// values of all flags and then everything that grpc logs.
func (t *tree) setGRPCLog() {
	log := grpclog.NewLoggerV2(io.Discard, io.Discard, t.Err)
	if t.Global.Debug {
		log = grpclog.NewLoggerV2WithVerbosity(t.Err, t.Err, t.Err, 4)
		settings.Dump(t.Err, t.inheritedFlags())
	}
	if t.GRPCLog != nil {
		t.GRPCLog(log)
		t.GRPCLog = nil // a second client of this command already uses grpc
	}
}

// nativeTimeout bounds a request that has no deadline under upstream's name.
func (t *tree) nativeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.upstream() {
		return context.WithCancel(ctx)
	}
	return t.Timeout(ctx)
}
