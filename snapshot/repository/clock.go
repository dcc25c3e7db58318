package repository

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrUnsureTime means that nothing is deleted by age because the time is uncertain.
var ErrUnsureTime = errors.New("nothing was deleted because the time is uncertain")

// maxSkew is the largest accepted difference between the clocks of two machines.
const maxSkew = timeline.HostSkew

// InFuture reports whether a timestamp is later than now by more than maxSkew, so that one
// of the clocks must be wrong.
func InFuture(at, now time.Time) bool { return at.After(now.Add(maxSkew)) }

// nowForAge returns the time from which ages are counted: the local time, or that of the bucket if the local clock is behind
// it. Otherwise backups would look newer than they are. The times in a log follow the bucket more closely than those of backups.
func nowForAge(ctx context.Context, repo store.Store, local time.Time, hasLog bool) (now time.Time, notes []string) {
	if !store.TraitsOf(repo).Clock {
		return local, nil
	}
	there, err := repo.Now(ctx)
	if err != nil {
		return local, nil
	}
	const note = "the clock of this machine is %s %s: synchronize both with NTP"
	behind := there.Sub(local)
	by := output.Duration(behind.Abs().Round(time.Second))
	switch {
	case behind > maxSkew, hasLog && behind > timeline.LogSkew:
		return there, []string{fmt.Sprintf(note, by, "behind the clock of the store, which is used to calculate the age")}
	case hasLog && -behind > timeline.LogSkew:
		return local, []string{fmt.Sprintf(note, by, "ahead of the clock of the store, so the archive can look older than it is")}
	}
	return local, nil
}

// StorageNow returns the time by the clock of the store, which sets the times of stored
// objects. It returns ErrUnsureTime if that clock and the local one differ by more than
// maxSkew, or if the store does not report its time. With trusted it returns the earlier of
// the two times instead, by which fewer objects are old enough to be deleted.
func StorageNow(ctx context.Context, repo store.Store, local time.Time, trusted bool) (time.Time, error) {
	there, err := repo.Now(ctx)
	switch {
	case err == nil && there.Sub(local).Abs() <= maxSkew:
		return there, nil
	case err == nil && trusted && there.Before(local):
		return there, nil
	case trusted:
		return local, nil
	case ctx.Err() != nil:
		return local, context.Cause(ctx)
	case err != nil:
		return local, fmt.Errorf("%w: %w", ErrUnsureTime, err)
	}
	return there, hint.With(fmt.Errorf("%w: the clock of this machine says %s, the clock of the store %s", ErrUnsureTime,
		local.UTC().Format(time.RFC3339), there.UTC().Format(time.RFC3339)), "synchronize both clocks with NTP")
}

// noteClockOfBucket adds a note if the log and a time that the user has given depend on clocks that differ.
func (r *route) noteClockOfBucket(ctx context.Context, repo store.Store) {
	if !store.TraitsOf(repo).Clock {
		return
	}
	if there, err := repo.Now(ctx); err == nil && time.Since(there).Abs() > timeline.LogSkew {
		r.noteDoubt("the clocks of this machine and of the repository differ by %s, so the selected point in time can be wrong by that much; "+
			"the times in the change log are those of the repository", output.Duration(time.Since(there).Abs().Round(time.Second)))
	}
}
