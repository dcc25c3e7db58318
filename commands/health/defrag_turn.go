package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// lockQueue waits for the maintenance lock, for defrag-all --wait-for-lock. With a limit of zero, it does nothing.
type lockQueue struct {
	a     *app.App
	limit time.Duration
	since time.Time
}

// wait returns when the lock is free, and reports whether it had to wait. It leaves a cluster that cannot be asked to the
// defragmentation, which explains why.
func (q lockQueue) wait(ctx context.Context) (hasWaited bool, err error) {
	limited, cancel := context.WithDeadline(ctx, q.since.Add(q.limit))
	defer cancel()
	wasHeld := false
	for ; limited.Err() == nil; _ = sleep.For(limited, time.Second) {
		isHeld, err := q.isHeld(limited)
		// A member does not answer while the other run defragments it.
		if !isHeld && !errors.Is(err, context.DeadlineExceeded) {
			return hasWaited, nil
		}
		if isHeld && !wasHeld {
			q.a.Note("waiting for another maintenance command, for up to %s", output.Duration(q.limit))
			wasHeld = true
		}
		hasWaited = true
	}
	if !wasHeld || ctx.Err() != nil {
		return false, ctx.Err()
	}
	return true, hint.With(fmt.Errorf("%w, also after %s", maintain.ErrLocked, output.Duration(q.limit)), "wait until it finishes, or raise --wait-for-lock")
}

func (q lockQueue) isHeld(ctx context.Context) (bool, error) {
	client, err := q.a.Client(ctx)
	if err != nil {
		return false, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, q.a.Global.CommandTimeout)
	defer cancel()
	found, err := client.Get(ctx, maintain.LockKey+"/", clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		return false, err
	}
	// A key without a lease is a copy from another cluster.
	return slices.ContainsFunc(found.Kvs, func(kv *mvccpb.KeyValue) bool { return kv.Lease != 0 }), nil
}

// comesAgain reports whether a run has failed only because another one was faster, and waits for that one.
func (q lockQueue) comesAgain(ctx context.Context, out *maintain.Outcome, failure error) bool {
	if failure == nil || out.Lock != "none" || time.Since(q.since) >= q.limit {
		return false
	}
	hasWaited, err := q.wait(ctx)
	if err != nil {
		return false
	}
	return hasWaited || (errors.Is(failure, maintain.ErrLocked) && sleep.For(ctx, time.Second) == nil)
}
