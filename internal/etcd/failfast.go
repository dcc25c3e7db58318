package etcd

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// giveUpAfter is how long a new client retries if no endpoint accepts a
// connection. It is enough for a member that restarts its listener, and short
// enough for a person to wait.
const giveUpAfter = 700 * time.Millisecond

// Patience is the time that a user has given a cluster that may be starting. The clients that share it do not fail fast
// until that time has passed, or one of them has connected: the command can then go on with that member. nil means none.
type Patience struct {
	limit time.Duration
	begin sync.Once
	over  chan struct{}
	end   func() // closes over
}

// NewPatience returns a Patience whose time begins when a connection first fails. It returns nil for a limit of 0.
func NewPatience(limit time.Duration) *Patience {
	if limit == 0 {
		return nil
	}
	over := make(chan struct{})
	return &Patience{limit: limit, over: over, end: sync.OnceFunc(func() { close(over) })}
}

// Limit returns the whole time of p.
func (p *Patience) Limit() time.Duration {
	if p == nil {
		return 0
	}
	return p.limit
}

// await returns when p is over, or at once if the connection fails for a mistake. It returns an error if ctx ends first.
func (p *Patience) await(ctx context.Context, hasMistake func(context.Context) bool) error {
	if p == nil || p.isOver() || hasMistake(ctx) {
		return ctx.Err()
	}
	p.begin.Do(func() { time.AfterFunc(p.limit, p.end) })
	select {
	case <-p.over:
		return sleep.For(ctx, giveUpAfter) // the other members may be about to start, too
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *Patience) isOver() bool {
	select {
	case <-p.over:
		return true
	default:
		return false
	}
}

// Apart returns c with a Patience of its own, for a member or a cluster that no other one can replace.
func (c Config) Apart() Config {
	c.Patience = NewPatience(c.Patience.Limit())
	return c
}

// NoConnectionError means that all endpoints refused the connection. It hides its
// cause from errors.As on purpose: the client would find the status in it and
// retry.
type NoConnectionError struct{ Cause error }

func (e *NoConnectionError) Error() string { return "no connection: " + connectionCause(e.Cause) }

// failFast ends the first requests of a client that cannot connect, which would
// otherwise wait for their deadline. After the first successful connection it does
// nothing, because a cluster may restart during a long command.
type failFast struct {
	patience  time.Duration // with a connection that fails
	conn      Config
	connected atomic.Bool
}

func (f *failFast) unary(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if f.connected.Load() {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go f.watch(ctx, cc, cancel)
	err := invoke(ctx, method, req, reply, cc, opts...)
	return f.judge(ctx, err)
}

func (f *failFast) stream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	if f.connected.Load() {
		return open(ctx, desc, cc, method, opts...)
	}
	ctx, cancel := context.WithCancelCause(ctx) // ends with the stream's own context
	go f.watch(ctx, cc, cancel)
	s, err := open(ctx, desc, cc, method, opts...)
	if err != nil {
		err = f.judge(ctx, err)
		cancel(err)
		return nil, err
	}
	f.markConnected()
	return s, nil
}

// watch calls giveUp if the connection fails continuously for too long. It returns
// when ctx ends or the client is connected.
func (f *failFast) watch(ctx context.Context, cc *grpc.ClientConn, giveUp context.CancelCauseFunc) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	failing := sync.OnceFunc(func() {
		go func() {
			if sleep.For(ctx, f.patience) == nil && f.conn.Patience.await(ctx, f.conn.hasMistake) == nil {
				giveUp(&NoConnectionError{})
			}
		}()
	})
	for state := cc.GetState(); state != connectivity.Ready && !f.connected.Load(); state = cc.GetState() {
		if state == connectivity.TransientFailure {
			failing()
		}
		if !cc.WaitForStateChange(ctx, state) {
			return
		}
	}
}

func (f *failFast) markConnected() {
	f.connected.Store(true)
	if p := f.conn.Patience; p != nil {
		p.end()
	}
}

// judge returns a NoConnectionError if watch ended the request, else err.
func (f *failFast) judge(ctx context.Context, err error) error {
	if err == nil {
		f.markConnected()
		return nil
	}
	if _, gaveUp := context.Cause(ctx).(*NoConnectionError); gaveUp { //nolint:errorlint // the cause is set above, unwrapped
		return &NoConnectionError{Cause: err}
	}
	return err
}

// connectionCause returns the innermost message of grpc's connection errors, which
// nest their causes in quotes.
func connectionCause(err error) string {
	text := err.Error()
	if s, ok := status.FromError(err); ok {
		text = s.Message()
	}
	const mark = "desc = \""
	if _, after, ok := strings.CutLast(text, mark); ok {
		return strings.TrimSuffix(after, "\"")
	}
	return text
}
