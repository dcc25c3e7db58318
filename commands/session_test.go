package commands_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

// session runs command lines against one cluster, in this process.
type session struct {
	t        *testing.T
	endpoint string
	client   *clientv3.Client
	stdin    io.Reader
	environ  []string
}

func newSession(t *testing.T) *session {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	return &session{t: t, endpoint: c.Endpoints()[0], client: etcdtest.Client(t, c.Endpoints()...)}
}

type outcome struct {
	code     int
	out, err string
}

// lockedBuffer may be read while a command writes it.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// run runs a command line to its end.
func (s *session) run(args ...string) outcome {
	var out lockedBuffer
	return s.runIn(s.t.Context(), &out, args...)
}

func (s *session) runIn(ctx context.Context, out *lockedBuffer, args ...string) outcome {
	s.t.Helper()
	var errs lockedBuffer
	stdin := s.stdin
	if stdin == nil {
		stdin = strings.NewReader("")
	}
	env := &cli.Env{
		In: stdin, Out: out, Err: &errs, Now: time.Now,
		Environ: append([]string{"HOME=" + s.t.TempDir(), "PATH=" + os.Getenv("PATH"), "ETCDCTL_ENDPOINTS=" + s.endpoint, "ETCDCTL_COMMAND_TIMEOUT=" + patience}, s.environ...),
	}
	code := commands.Main(ctx, append([]string{"etcdkit"}, args...), env)
	return outcome{code, out.String(), errs.String()}
}

// want runs a command line and compares its exit code and output.
func (s *session) want(code int, out string, args ...string) {
	s.t.Helper()
	if got := s.run(args...); got.code != code || got.out != out {
		s.t.Errorf("%q: exit %d, output %q, errors %q; want exit %d, output %q", args, got.code, got.out, got.err, code, out)
	}
}

func (s *session) put(key, value string) {
	s.t.Helper()
	if _, err := s.client.Put(s.t.Context(), key, value); err != nil {
		s.t.Fatal(err)
	}
}

func signalled(number syscall.Signal) func(context.CancelCauseFunc) {
	return func(cancel context.CancelCauseFunc) { cancel(&cli.SignalError{Signal: number}) }
}

func (s *session) count(ctx context.Context, prefix string) int64 {
	resp, err := s.client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return -1
	}
	return resp.Count
}

func (s *session) revokeAll(context.CancelCauseFunc) {
	leases, err := s.client.Leases(s.t.Context())
	if err != nil {
		s.t.Error(err)
		return
	}
	for _, l := range leases.Leases {
		if _, err := s.client.Revoke(s.t.Context(), l.ID); err != nil {
			s.t.Error(err)
		}
	}
}
