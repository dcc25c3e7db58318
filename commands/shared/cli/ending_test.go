package cli_test

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

func TestASignalIsFoundBehindAnError(t *testing.T) {
	t.Parallel()
	interrupted := &cli.SignalError{Signal: syscall.SIGTERM}
	for name, tc := range map[string]struct {
		err  error
		want syscall.Signal
	}{
		"none":            {nil, 0},
		"another failure": {errors.New("disk full"), 0},
		"a signal":        {interrupted, syscall.SIGTERM},
		"beside another":  {errors.Join(errors.New("close"), interrupted), syscall.SIGTERM},
	} {
		if got := cli.Signal(tc.err); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

// The signals that end a program cleanly are caught only if the process offers it.
func TestWhatEndsAProgram(t *testing.T) {
	t.Parallel()
	var caught []os.Signal
	ended, end := context.WithCancel(t.Context())
	end()
	env := &cli.Env{Notify: func(_ context.Context, signals ...os.Signal) (context.Context, context.CancelFunc) {
		caught = signals
		return ended, func() {}
	}}
	if ctx, _ := env.EndOn(t.Context()); ctx != ended {
		t.Error("the context does not end on a signal")
	}
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		if !slices.Contains(caught, s) {
			t.Errorf("%s is not caught", s)
		}
	}
	if ctx, _ := env.Heed(t.Context(), syscall.SIGHUP); ctx != ended || !slices.Equal(caught, []os.Signal{syscall.SIGHUP}) {
		t.Errorf("Heed caught %v, want SIGHUP alone", caught)
	}

	deaf := &cli.Env{}
	if ctx, _ := deaf.EndOn(t.Context()); ctx != t.Context() {
		t.Error("EndOn without signals returned another context")
	}
	if ctx, _ := deaf.Heed(t.Context(), syscall.SIGHUP); ctx != t.Context() {
		t.Error("Heed without signals returned another context")
	}
}

func TestNotifyContextEndsWhenItIsStopped(t *testing.T) {
	t.Parallel()
	ctx, stop := cli.NotifyContext(t.Context(), syscall.SIGALRM)
	if ctx.Err() != nil {
		t.Error("ended without a signal")
	}
	stop()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) || cli.Signal(err) != 0 {
		t.Errorf("stopped: got %v, want no signal", err)
	}
}

func TestReadLine(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		typed, want string
		err         error
	}{
		"a line":                 {"yes\nmore\n", "yes", nil},
		"a line from Windows":    {"yes\r\n", "yes", nil},
		"an empty line":          {"\n", "", nil},
		"a line without its end": {"yes", "yes", nil},
		"the end of the input":   {"", "", io.EOF},
	} {
		env := &cli.Env{In: strings.NewReader(tc.typed)}
		if got, err := env.ReadLine(); got != tc.want || !errors.Is(err, tc.err) {
			t.Errorf("%s: got %q, %v; want %q, %v", name, got, err, tc.want, tc.err)
		}
	}
	broken := &cli.Env{In: io.MultiReader(strings.NewReader("ye"), failing{})}
	if _, err := broken.ReadLine(); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("half a line before a failure: got %v", err)
	}
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

// docs/reference/differences.md tells users about each of these.
func TestWhereTheDialectsDiffer(t *testing.T) {
	t.Parallel()
	for name, onlyNative := range map[string]func(cli.Dialect) bool{
		"a wrong format is refused early":      cli.Dialect.RefusesEarly,
		"a failed connection is explained":     cli.Dialect.DiagnosesConnections,
		"a new member is a learner":            cli.Dialect.AddsLearners,
		"tables fit the terminal":              cli.Dialect.FitsTables,
		"text from outside is made printable":  cli.Dialect.GuardsTerminals,
		"surplus arguments are refused":        func(d cli.Dialect) bool { return !d.IgnoresExtraArguments() },
		"del does not pause before it deletes": func(d cli.Dialect) bool { return !d.PausesBeforeRangeDelete() },
	} {
		if !onlyNative(cli.Native) || onlyNative(cli.Upstream) {
			t.Errorf("%s: native %t, upstream %t; want it in the native dialect alone", name, onlyNative(cli.Native), onlyNative(cli.Upstream))
		}
	}
}
