package clitest

import (
	"bytes"
	"context"
	"io"
	"os"
	"sync"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Session runs command lines against one cluster, in this process.
type Session struct {
	T        *testing.T
	Endpoint string
	Client   *clientv3.Client
	Stdin    io.Reader
	Environ  []string
}

// NewSession starts a member for a session.
func NewSession(t *testing.T) *Session {
	c := etcdtest.Start(t, embedded.Options{Members: 1})
	return &Session{T: t, Endpoint: c.Endpoints()[0], Client: etcdtest.Client(t, c.Endpoints()...)}
}

// Outcome is how a command has ended.
type Outcome struct {
	Code     int
	Out, Err string
}

// LockedBuffer may be read while a command writes it.
type LockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *LockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *LockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// Run runs a command line to its end.
func (s *Session) Run(args ...string) Outcome {
	var out LockedBuffer
	return s.RunIn(s.T.Context(), &out, args...)
}

// RunIn runs a command whose output the test can read meanwhile.
func (s *Session) RunIn(ctx context.Context, out *LockedBuffer, args ...string) Outcome {
	s.T.Helper()
	var errs LockedBuffer
	env := s.newEnv(args, out, &errs)
	env.Environ = append(env.Environ, s.Environ...)
	if s.Stdin != nil {
		env.In = s.Stdin
	}
	code := commands.Main(ctx, append([]string{"etcdkit"}, args...), env)
	return Outcome{code, out.String(), errs.String()}
}

func (s *Session) newEnv(args []string, out, errs io.Writer) *cli.Env {
	env := NewEnv(s.T, args, out, errs)
	env.Environ = append(env.Environ, "PATH="+os.Getenv("PATH"), "ETCDCTL_ENDPOINTS="+s.Endpoint)
	return env
}

// Want runs a command line and compares its exit code and output.
func (s *Session) Want(code int, out string, args ...string) {
	s.T.Helper()
	if got := s.Run(args...); got.Code != code || got.Out != out {
		s.T.Errorf("%q: exit %d, output %q, errors %q; want exit %d, output %q", args, got.Code, got.Out, got.Err, code, out)
	}
}

// Put writes a key.
func (s *Session) Put(key, value string) {
	s.T.Helper()
	if _, err := s.Client.Put(s.T.Context(), key, value); err != nil {
		s.T.Fatal(err)
	}
}

// Signalled returns what ends a command like this signal.
func Signalled(number syscall.Signal) func(context.CancelCauseFunc) {
	return func(cancel context.CancelCauseFunc) { cancel(&cli.SignalError{Signal: number}) }
}

// Count returns the number of keys with a prefix.
func (s *Session) Count(ctx context.Context, prefix string) int64 {
	resp, err := s.Client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return -1
	}
	return resp.Count
}

// RevokeAll revokes all leases.
func (s *Session) RevokeAll(context.CancelCauseFunc) {
	leases, err := s.Client.Leases(s.T.Context())
	if err != nil {
		s.T.Error(err)
		return
	}
	for _, l := range leases.Leases {
		if _, err := s.Client.Revoke(s.T.Context(), l.ID); err != nil {
			s.T.Error(err)
		}
	}
}
