package verify

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const (
	// bytesAtOnce bounds the snapshots that are verified side by side. A larger one is alone, so it needs no more space or
	// memory than by itself, and its time is mostly that of its bytes.
	bytesAtOnce = 32 << 20
	// leastBytes is what a small snapshot counts as, because of its buffers.
	leastBytes = bytesAtOnce / 8
)

// Backups is [Backup] for several backups, with the results in their order. It verifies small ones side by side, except in a
// drill. If the store is down, or ctx ends, it begins no further one.
func Backups(ctx context.Context, repo store.Store, all []*repository.Backup, opts Options) ([]*repository.Verification, error) {
	results, errs := make([]*repository.Verification, len(all)), make([]error, len(all))
	room := semaphore.NewWeighted(bytesAtOnce)
	mayBegin, end := context.WithCancel(ctx)
	defer end()
	var running sync.WaitGroup
	for i, b := range all {
		held := min(max(cmp.Or(b.SnapshotBytes, bytesAtOnce), leastBytes), bytesAtOnce)
		if i == 0 || opts.Level == repository.LevelRestored { // the first one shows whether the store answers
			held = bytesAtOnce
		}
		if room.Acquire(mayBegin, held) != nil {
			errs[i] = context.Cause(ctx)
			break
		}
		running.Go(func() {
			defer room.Release(held)
			results[i], errs[i] = Backup(ctx, repo, b, opts)
			if store.IsDown(errs[i]) {
				end()
			}
		})
	}
	running.Wait()
	isFinal := func(err error) bool { return store.IsDown(err) || (err != nil && ctx.Err() != nil) }
	if i := slices.IndexFunc(errs, isFinal); i >= 0 {
		errs = append(errs[:i+1], slices.DeleteFunc(errs[i+1:], isFinal)...) // they have the same cause
	}
	return slices.DeleteFunc(results, func(v *repository.Verification) bool { return v == nil }), repository.JoinByCause(errs)
}
