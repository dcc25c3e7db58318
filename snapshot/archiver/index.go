package archiver

import (
	"context"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// indexEvery is the longest time until the index has what other programs have stored.
const indexEvery = 5 * time.Minute

// keepIndex updates the index as soon as the log has its first object, on request, and once per indexEvery, until ctx is done.
func (a *archiver) keepIndex(ctx context.Context) {
	timer := time.NewTimer(min(indexEvery, a.Interval+2*time.Second))
	defer timer.Stop()
	for requested := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			timer.Reset(indexEvery)
			if !requested && !a.state().Phase.IsActive() {
				continue
			}
			requested = false
		case <-a.indexDue:
			requested = true
			timer.Reset(min(indexEvery, a.Interval+2*time.Second)) // the next segment can change what a reader needs
		}
		a.updateIndex(ctx)
	}
}

// requestIndex makes keepIndex update the index soon.
func (a *archiver) requestIndex() {
	select {
	case a.indexDue <- struct{}{}:
	default:
	}
}

// updateIndex reports each failure once. Without an index, readers only send more requests.
func (a *archiver) updateIndex(ctx context.Context) {
	base := a.state().base
	if base == nil {
		return
	}
	forked, err := repository.UpdateIndex(ctx, a.Repository, base.ClusterID)
	a.checkDue.CompareAndSwap(false, forked)
	failed := err != nil && ctx.Err() == nil
	if failed && !a.indexFailed {
		a.note("%v; it only saves requests, and you can delete it", err)
	}
	a.indexFailed = failed
}
