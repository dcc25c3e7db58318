package archiver

import (
	"context"
	"errors"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// storeIdle stores since when the cluster has not changed, if the repository contains every change.
func (a *archiver) storeIdle(ctx context.Context) error {
	select {
	case a.turn <- struct{}{}:
		defer func() { a.idleOverdue.Store(false); <-a.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	idle := a.state.idle()
	if waiting, _ := a.out.waiting(); idle == nil || waiting > 0 {
		return nil
	}
	if err := a.checkMounted(); err != nil {
		return err
	}
	if base := a.state.latestBase(); base != nil && base != a.idleBase {
		a.idleBase, a.earlierIdles = base, archive.EarlierIdles(ctx, a.Repository, idle.ClusterID, base.AsBase())
	}
	idle.Earlier = a.earlierIdles
	defer a.out.afterIdle.Store(true)
	return idle.Store(ctx, a.Repository)
}

// holdIdle keeps storeIdle from running until release is called, so that an outdated Idle does not arrive after a segment. Segments
// matter more: all of them together wait at most a second for one Idle.
func (a *archiver) holdIdle() (release func()) {
	if !a.idleOverdue.Load() {
		select {
		case a.turn <- struct{}{}:
			return func() { <-a.turn }
		case <-time.After(time.Second):
			a.idleOverdue.Store(true)
		}
	}
	return func() {}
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
		if a.state.idle() != nil {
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
