package ctl

import (
	"context"
	"fmt"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// releaseTimeout limits the release of a lock or of leadership, because the cluster
// may be unreachable.
const releaseTimeout = 5 * time.Second

// electTTL is the number of seconds after which a killed leader loses leadership.
const electTTL = 60

// inSession runs fn with a session whose lease lasts for ttl seconds and is kept
// alive. The client stays open after a signal, to release the lock or leadership.
// Under upstream's name, two signals are handled from here on.
func (t *tree) inSession(ctx context.Context, ttl int, fn func(ctx context.Context, client *clientv3.Client, s *concurrency.Session) error) error {
	clientCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	connected := context.AfterFunc(ctx, cancel) // until there is something to release
	client, err := t.client(clientCtx)
	if err != nil {
		return err
	}
	if !t.upstream() { // upstream exits with an open client, because closing it would log errors
		defer cancel()
		defer client.Close()
	}
	s, err := concurrency.NewSession(client, concurrency.WithTTL(ttl))
	if err != nil {
		return err
	}
	connected()
	if t.upstream() {
		ctx, stop := t.Heed(ctx, syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		return fn(ctx, client, s) // the lease expires later
	}
	err = fn(ctx, client, s)
	left := endSession(ctx, s, ttl)
	if err == nil {
		return left
	}
	if left != nil {
		t.Warn("%s", left)
	}
	return err
}

// endSession revokes the session's lease, which releases everything that the session
// holds. It works even after ctx is done.
func endSession(ctx context.Context, s *concurrency.Session, ttl int) error {
	select {
	case <-s.Done():
		if s.Client().Ctx().Err() == nil { // otherwise await closed the client, and the lease still exists
			return nil
		}
	default:
	}
	s.Orphan()
	limit := etcd.GivenTimeout(ctx, releaseTimeout)
	if ctx.Err() != nil { // whoever sends a signal does not want to wait
		limit = releaseTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	if _, err := s.Client().Revoke(ctx, s.Lease()); err != nil {
		return fmt.Errorf("could not revoke lease %s, which expires within %s: %w",
			output.ID(uint64(s.Lease())), output.Duration(time.Duration(ttl)*time.Second), err)
	}
	return nil
}

// await waits for a lock or leadership. If ctx ends first, package concurrency leaves
// the queue with a request that has no timeout, so await closes the client if that
// takes too long.
func (t *tree) await(ctx context.Context, client *clientv3.Client, what string, take func(context.Context) error) error {
	if t.upstream() {
		return take(ctx)
	}
	defer t.Waiting(time.Second, "%s", what)()
	taken := make(chan struct{})
	defer close(taken)
	defer context.AfterFunc(ctx, func() {
		select {
		case <-taken:
		case <-time.After(releaseTimeout):
			_ = client.Close()
		}
	})()
	return take(ctx)
}

// despiteCompaction repeats a wait whose watch has ended at a compacted revision, as happens when the member restarts.
func despiteCompaction(ctx context.Context, wait func(context.Context) error) error {
	for {
		err := wait(ctx)
		if !etcd.Is(err, rpctypes.ErrCompacted) {
			return err
		}
	}
}

// release releases a lock or leadership, even after ctx is done. Natively, the end of
// the session does this.
func (t *tree) release(ctx context.Context, free func(context.Context) error) error {
	if !t.upstream() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	return free(ctx)
}

// awaitError returns the error of a failed await. After a signal, upstream prints the
// error of the context.
func (t *tree) awaitError(ctx context.Context, err error) error {
	if t.upstream() && cli.Signal(context.Cause(ctx)) != syscall.SIGHUP {
		return coded(exitError, err)
	}
	return err
}

// printHolder prints the key of a lock or a leader. The command continues, so a selection must end its line.
func (t *tree) printHolder(resp *clientv3.GetResponse) error {
	t.Endless()
	return t.print(t.kvView().getResult((*pb.RangeResponse)(resp)))
}

// ended returns the error to exit with after a signal, once everything is released.
// For upstream, an interrupt is a success.
func (t *tree) ended(ctx context.Context) error {
	if t.upstream() && cli.Signal(context.Cause(ctx)) != syscall.SIGHUP {
		return nil
	}
	t.Endless()
	return context.Cause(ctx)
}
