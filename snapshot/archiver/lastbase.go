package archiver

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
)

// dueBaseContext returns the context for a base beside a running log. If that log cannot be restored, only this base has the
// newest data. Any other base is discarded if the history changes.
func (a *archiver) dueBaseContext(ctx context.Context) (_ context.Context, stop func()) {
	if !a.state().Need.Has(plan.Gap) {
		return a.untilApart(ctx)
	}
	client, before, err := a.connectTo(ctx, a.state().watched.endpoint)
	if err != nil { // the save tries the other members
		return a.untilApart(ctx)
	}
	ctx, cancel := a.outlastLock(ctx, client, before)
	return ctx, func() {
		cancel()
		_ = client.Close() // it has only read
	}
}

// untilApart returns a context that ends with watch.ErrHistory if the cluster leaves the lineage of the log.
func (a *archiver) untilApart(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	a.record(discardIfApart(cancel))
	return ctx, func() { cancel(nil) }
}

// outlastLock returns a context that ends with ctx, unless a base that is being stored may be the last copy of the cluster. That
// is so while the member does not answer with at least the data that it had before. A stopped run waits at most lastUpload.
func (a *archiver) outlastLock(ctx context.Context, client Client, before *clientv3.GetResponse) (_ context.Context, stop func()) {
	late, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	unregister := context.AfterFunc(ctx, func() {
		defer cancel(context.Cause(ctx))
		for running := time.Now(); time.Since(running) < lastUpload; {
			if !a.isStopped() {
				running = time.Now()
			}
			now, err := readRevision(late, client)
			intact := err == nil && now.Header.GetClusterId() == before.Header.GetClusterId() && now.Header.GetRevision() >= before.Header.GetRevision()
			if intact || sleep.For(late, time.Second) != nil {
				return
			}
		}
	})
	return late, func() {
		unregister()
		cancel(nil)
	}
}
