package archiver

import (
	"context"
	"errors"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// storeIdle stores since when the cluster has not changed, if the repository contains every change.
func (a *archiver) storeIdle(ctx context.Context) error { return a.putIdle(ctx, a.state().idle()) }

// putIdle stores an Idle, which can be nil, unless segments wait in the spool.
func (a *archiver) putIdle(ctx context.Context, idle *changelog.Idle) error {
	if waiting, _ := a.out.waiting(); idle == nil || waiting > 0 {
		return nil
	}
	if err := a.checkMounted(); err != nil {
		return err
	}
	if base := a.state().base; base != nil && base != a.idleBase {
		a.idleBase, a.earlierIdles = base, changelog.EarlierIdles(ctx, a.Repository, idle.ClusterID, base.Facts())
	}
	idle.Earlier = a.earlierIdles
	if err := idle.Store(ctx, a.Repository); !errors.Is(err, store.ErrProtected) {
		return err
	}
	if !a.idleRefused.Swap(true) {
		a.note("the store does not replace objects, so the archive is only as new as the last change of the cluster")
	}
	return nil
}

// keepIdle calls storeIdle once an interval until ctx is done. It reports each error once.
func (a *archiver) keepIdle(ctx context.Context) {
	tick := time.NewTicker(min(a.Interval, time.Second)) // a new archive shows its window at once
	defer tick.Stop()
	reported, stored := "", false
	for {
		select {
		case <-ctx.Done():
			if !stored && !errors.Is(context.Cause(ctx), ErrLost) { // without it, the next run could not continue after a first base
				ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout)
				defer cancel()
				_ = a.storeIdle(ending) // the next run reports the gap
			}
			return
		case <-tick.C:
		}
		if a.state().idle() != nil {
			tick.Reset(a.Interval)
			stored = true
		}
		err := a.storeIdle(ctx)
		if err == nil || ctx.Err() != nil {
			reported = ""
		} else if text := err.Error(); text != reported {
			a.warn("%s; trying again", text)
			reported = text
		}
	}
}
