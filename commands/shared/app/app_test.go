package app_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// run executes a command of one line, as main would, and returns its exit code
// and what it wrote to standard error.
func run(ctx context.Context, t *testing.T, fn func(ctx context.Context, args []string) error, args ...string) (int, string) {
	t.Helper()
	var stderr strings.Builder
	a := app.New("etcdkit", cli.Native, &cli.Env{Out: &strings.Builder{}, Err: &stderr})
	root := &cobra.Command{Use: "etcdkit", SilenceErrors: true, SilenceUsage: true, PersistentPreRunE: a.Prepare, RunE: a.Run(fn)}
	a.Global.Bind(root.PersistentFlags(), a.Dialect)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	code := a.Report(cmd.CommandPath(), err)
	return code, stderr.String()
}

func TestReport(t *testing.T) {
	cause := errors.New("cause")
	for name, tc := range map[string]struct {
		err  error
		args []string
		code int
		want string
	}{
		"success says nothing":          {nil, nil, 0, ""},
		"a plain failure":               {cause, nil, 1, "etcdkit: error: cause\n"},
		"a failure with a next step":    {fmt.Errorf("save: %w", hint.With(cause, "do this")), nil, 1, "etcdkit: error: save: cause\netcdkit: hint: do this\n"},
		"wrong usage":                   {cli.Usagef("--a: bad"), nil, 2, "etcdkit: error: --a: bad\netcdkit: hint: read the help:\n  etcdkit --help\n"},
		"an unknown flag":               {nil, []string{"--nosuch"}, 2, "etcdkit: error: unknown flag: --nosuch\netcdkit: hint: read the help:\n  etcdkit --help\n"},
		"a bad judgement":               {cli.Verdict(cause), nil, 3, "etcdkit: error: cause\n"},
		"a judgement that cannot be":    {cli.CannotTell(cause), nil, 4, "etcdkit: error: cause\n"},
		"a refusal":                     {cli.Guard(cause), nil, 5, "etcdkit: error: cause\n"},
		"a child speaks for itself":     {&cli.ChildExit{Code: 42}, nil, 42, ""},
		"several causes are one line":   {errors.Join(cause, errors.New("other")), nil, 1, "etcdkit: error: cause; other\n"},
		"a server's words without grpc": {status.Error(codes.Internal, "disk on fire"), nil, 1, "etcdkit: error: disk on fire\n"},
		"a failure for programs":        {hint.With(cause, "do"), []string{"-w=json"}, 1, "{\"error\":\"cause\",\"hint\":\"do\",\"exitCode\":1}\n"},
		"an unknown flag, for programs": {nil, []string{"-w=json", "--nosuch"}, 2, "{\"error\":\"unknown flag: --nosuch\",\"hint\":\"read the help:\\n  etcdkit --help\",\"exitCode\":2}\n"},
		"a server without words":        {status.Error(codes.Unavailable, ""), nil, 1, "etcdkit: error: rpc error: code = Unavailable desc =\n"},
		"a member that stops": {
			status.Error(codes.Unavailable, `closing transport due to: connection error: desc = "error reading from server: EOF", `+
				`received prior goaway: code: NO_ERROR, debug data: "graceful_stop"`), nil, 1, "etcdkit: error: the member has closed the connection\n",
		},
		"a member that is down": {
			status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing: dial tcp a:1: connect: connection refused"`), nil, 1,
			"etcdkit: error: a:1: connection refused\n",
		},
		"a signal": {&cli.SignalError{Signal: syscall.SIGTERM}, nil, 143, "etcdkit: error: interrupted by signal: terminated\n"},
	} {
		t.Run(name, func(t *testing.T) {
			code, stderr := run(t.Context(), t, func(context.Context, []string) error { return tc.err }, tc.args...)
			if code != tc.code || stderr != tc.want {
				t.Errorf("got %d and %q, want %d and %q", code, stderr, tc.code, tc.want)
			}
		})
	}
}

func TestASignalIsToldOnceAndBesideWhatWasLeftUndone(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want string
	}{
		"a mere cancellation":     {context.Canceled, "etcdkit: error: interrupted by signal: hangup\n"},
		"something to say":        {errors.New("2 of 3 members done"), "etcdkit: error: 2 of 3 members done; interrupted by signal: hangup\n"},
		"the signal as the error": {fmt.Errorf("save: %w", &cli.SignalError{Signal: syscall.SIGHUP}), "etcdkit: error: interrupted by signal: hangup\n"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			cancel(&cli.SignalError{Signal: syscall.SIGHUP})
			code, stderr := run(ctx, t, func(context.Context, []string) error { return tc.err })
			if code != 129 || stderr != tc.want {
				t.Errorf("got %d and %q, want 129 and %q", code, stderr, tc.want)
			}
		})
	}
}

func TestConfirm(t *testing.T) {
	typed := func(answer string) func() (cli.Terminal, error) {
		return func() (cli.Terminal, error) { return terminal{strings.NewReader(answer)}, nil }
	}
	for name, tc := range map[string]struct {
		yes     bool
		tty     func() (cli.Terminal, error)
		refused string // what the error says, "" for a yes
	}{
		"--yes needs no terminal":         {true, nil, ""},
		"a user who says yes":             {false, typed("y\n"), ""},
		"a user who says no":              {false, typed("n\n"), "nothing was changed"},
		"a cron job cannot be asked":      {false, nil, "requires --yes: delete 3 keys"},
		"the end of the terminal is a no": {false, typed(""), "nothing was changed"},
		"a terminal that fails":           {false, func() (cli.Terminal, error) { return nil, io.ErrClosedPipe }, io.ErrClosedPipe.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			a := app.New("etcdkit", cli.Native, &cli.Env{TTY: tc.tty})
			a.Global.Yes = tc.yes
			err := a.Confirm("delete 3 keys?")
			if (err != nil) != (tc.refused != "") || (err != nil && (!errors.Is(err, cli.ErrGuard) || !strings.Contains(err.Error(), tc.refused))) {
				t.Errorf("got %v, want it refused by a guard: %q", err, tc.refused)
			}
		})
	}
}

// The question names the context, and cannot contain control sequences.
func TestWhatIsConfirmed(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte("contexts: {prod: {endpoints: [a:1]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{}, `delete \x1b[2J? [y/N] ` + "\n"},
		{[]string{"--config", file, "--context", "prod"}, `context prod: delete \x1b[2J? [y/N] ` + "\n"},
	} {
		asked := &question{}
		a := app.New("etcdkit", cli.Native, &cli.Env{TTY: func() (cli.Terminal, error) { return asked, nil }})
		root := &cobra.Command{Use: "etcdkit", PersistentPreRunE: a.Prepare, RunE: a.Run(func(context.Context, []string) error { return a.Confirm("delete \x1b[2J?") })}
		a.Global.Bind(root.PersistentFlags(), a.Dialect)
		root.SetArgs(tc.args)
		if err := root.ExecuteContext(t.Context()); err != nil || asked.String() != tc.want {
			t.Errorf("%q: %v after %q, want %q", tc.args, err, asked.String(), tc.want)
		}
	}
}

func TestALongQuestionLeavesRoomForTheAnswer(t *testing.T) {
	t.Parallel()
	asked := &question{}
	a := app.New("etcdkit", cli.Native, &cli.Env{ErrWidth: 30, TTY: func() (cli.Terminal, error) { return asked, nil }})
	const want = "delete 3 keys of\nthis cluster? [y/N] \n"
	if err := a.Confirm("delete 3 keys of this cluster?"); err != nil || asked.String() != want {
		t.Errorf("%v after %q, want %q", err, asked.String(), want)
	}
}

// question is a terminal whose user says yes.
type question struct{ strings.Builder }

func (*question) Read(p []byte) (int, error)          { return copy(p, "y"), io.EOF }
func (*question) Close() error                        { return nil }
func (*question) ReadPassword(string) (string, error) { return "", nil }

// The etcdctl and etcdutl trees end as upstream's programs do.
func TestReportUpstream(t *testing.T) {
	t.Parallel()
	cause := errors.New("cause")
	for name, tc := range map[string]struct {
		err  error
		told bool
		code int
		want string
	}{
		"success":             {nil, false, 0, ""},
		"a plain failure":     {cause, false, 1, "Error: cause\n"},
		"one that was told":   {cause, true, 1, ""},
		"a code of upstream":  {fmt.Errorf("get: %w", &app.CodeError{Code: 128, Err: cause}), false, 128, "Error: get: cause\n"},
		"a child":             {&cli.ChildExit{Code: 42}, false, 42, ""},
		"a signal":            {&cli.SignalError{Signal: syscall.SIGTERM}, false, 143, ""},
		"a reader that left":  {app.Unread(fmt.Errorf("write: %w", syscall.EPIPE)), false, 141, ""},
		"another write error": {app.Unread(cause), false, 1, "Error: cause\n"},
	} {
		var stderr strings.Builder
		if code := app.New("etcdctl", cli.Upstream, &cli.Env{Err: &stderr}).ReportUpstream(tc.err, tc.told); code != tc.code || stderr.String() != tc.want {
			t.Errorf("%s: got %d and %q, want %d and %q", name, code, stderr.String(), tc.code, tc.want)
		}
	}
	for _, usage := range []bool{false, true} {
		if err := error(&app.CodeError{Code: 128, Err: cause, Usage: usage}); errors.Is(err, cli.ErrUsage) != usage || !errors.Is(err, cause) {
			t.Errorf("usage %t: got %v", usage, err)
		}
	}
}

// Ctrl-C is how a user ends a command such as watch, so it is no error there.
func TestCtrlCEndsAnEndlessCommandSilently(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		endless bool
		signal  syscall.Signal
		silent  bool
	}{{true, syscall.SIGINT, true}, {true, syscall.SIGTERM, false}, {false, syscall.SIGINT, false}} {
		var stderr strings.Builder
		a := app.New("etcdkit", cli.Native, &cli.Env{Err: &stderr})
		if tc.endless {
			a.Endless()
		}
		if code := a.Report("etcdkit watch", &cli.SignalError{Signal: tc.signal}); code != 128+int(tc.signal) || (stderr.Len() == 0) != tc.silent {
			t.Errorf("%+v: exit code %d, %q", tc, code, stderr.String())
		}
	}
}

type terminal struct{ *strings.Reader }

func (terminal) Write(p []byte) (int, error)         { return len(p), nil }
func (terminal) Close() error                        { return nil }
func (terminal) ReadPassword(string) (string, error) { return "", nil }

// clusterID connects with --expect-cluster-id, and returns the ID of the cluster.
func clusterID(t *testing.T, cluster *embedded.Cluster, want, user string, patience time.Duration) (uint64, error) {
	t.Helper()
	a := app.New("etcdkit", cli.Native, &cli.Env{})
	a.Global.Conn.Endpoints, a.Global.CommandTimeout, a.Global.ExpectClusterID = cluster.Endpoints(), patience, want
	a.Global.Conn.Auth.User, a.Global.Conn.Auth.Password = user, user
	client, err := a.Client(t.Context())
	if err != nil {
		return 0, err
	}
	defer client.Close()
	resp, err := client.MemberList(t.Context())
	if err != nil {
		return 0, err
	}
	return resp.Header.ClusterId, nil
}

func TestExpectClusterID(t *testing.T) {
	const patience = 2 * time.Minute // for a busy machine
	cluster := etcdtest.Start(t, embedded.Options{})
	id, err := clusterID(t, cluster, "", "", patience)
	if err != nil {
		t.Fatal(err)
	}
	for want, kind := range map[string]error{output.ID(id): nil, "0x" + output.ID(id): nil, "1": cli.ErrGuard, "xyz": cli.ErrUsage} {
		if _, err := clusterID(t, cluster, want, "", patience); !errors.Is(err, kind) {
			t.Errorf("with %q: %v, want %v", want, err, kind)
		}
	}
	cluster.Members[0].Stop()
	if _, err := clusterID(t, cluster, output.ID(id), "", time.Second); err == nil || errors.Is(err, cli.ErrGuard) {
		t.Errorf("a stopped cluster: %v, want that its ID is unknown", err)
	}
}

// A user who may not read any key is protected, too.
func TestExpectClusterIDWithoutPermissions(t *testing.T) {
	const patience = 2 * time.Minute
	cluster := etcdtest.Start(t, embedded.Options{})
	id, err := clusterID(t, cluster, "", "", patience)
	client := etcdtest.Client(t, cluster.Endpoints()...)
	for _, step := range []func() error{
		func() error { return err },
		func() error { _, err := client.UserAdd(t.Context(), "root", "root"); return err },
		func() error { _, err := client.UserAdd(t.Context(), "guest", "guest"); return err },
		func() error { _, err := client.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := client.AuthEnable(t.Context()); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	for want, kind := range map[string]error{output.ID(id): nil, "1": cli.ErrGuard} {
		if _, err := clusterID(t, cluster, want, "guest", patience); !errors.Is(err, kind) {
			t.Errorf("with %q: %v, want %v", want, err, kind)
		}
	}
}

func TestMessagesHaveTimesOutsideTheJournal(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for journal, want := range map[string]string{"": output.Time(now) + " ", "8:1234": ""} {
		var stderr strings.Builder
		a := app.New("etcdkit", cli.Native, &cli.Env{Err: &stderr, Now: func() time.Time { return now }, Environ: []string{"JOURNAL_STREAM=" + journal}})
		a.TimeMessages()
		a.Warn("%v", status.Error(codes.Internal, "disk on fire"))
		want += "etcdkit: warning: disk on fire\n"
		if stderr.String() != want {
			t.Errorf("got %q, want %q", stderr.String(), want)
		}
	}
}
