package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// errStore means that a segment could not be stored, which is not the fault of the member.
var errStore = errors.New("the changes could not be stored, and remain in the cluster")

// usualLag is the number of revisions that do not count as a backlog. A watch receives them at once.
const usualLag = 100

// trackRevision reads the revision of the cluster every second, until stop is called. This keeps the lag current without a watch.
func (a *archiver) trackRevision(ctx context.Context, client Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		for sleep.For(ctx, time.Second) == nil {
			if now, err := readRevision(ctx, client); err == nil {
				a.record(revisionRead(now.Header.GetRevision()))
			}
		}
	})
	return func() {
		cancel()
		reading.Wait()
	}
}

// fallBehind records that the changes up to a revision were refused, or are a backlog. A run that is stopped before
// the log contains them fails.
func (a *archiver) fallBehind(revision int64) { a.overdue = max(a.overdue, revision) }

// noteBacklog calls fallBehind if the log is further behind a revision of the cluster than usual.
func (a *archiver) noteBacklog(revision int64) {
	if a.behind(revision) > min(a.MaxBacklog, usualLag) {
		a.fallBehind(revision)
	}
}

// dropLostBacklog reports overdue changes that the cluster no longer has, because it is at an earlier revision now.
func (a *archiver) dropLostBacklog(revision int64) {
	if a.overdue > revision && a.overdue >= a.end.First {
		a.warn("the cluster went back from revision %d to %d; the changes after revision %d were not archived before that", a.overdue, revision, a.end.First-1)
		a.overdue = revision
	}
}

// checkFinalLag looks for a large backlog at the end of a run. A process that was paused has not seen it yet. If the lock
// is gone, another run may have archived these changes.
func (a *archiver) checkFinalLag(ctx context.Context, client Client) {
	if ctx.Err() == nil || a.end == nil || a.state().lock == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	lock, err := client.Get(ctx, a.state().lock)
	if err == nil && lock.Count > 0 && lock.Header.GetRevision()-a.end.First >= a.MaxBacklog {
		a.fallBehind(lock.Header.GetRevision())
	}
}

// unstored returns the error of a stopped run. It names the first missing revision if the log lacks changes that were
// passed to fallBehind. A standby leaves them to the active run. cause can be nil.
func (a *archiver) unstored(cause error) error {
	if a.end == nil || a.end.First > a.overdue || a.state().standby {
		return cause
	}
	lacking := "the archive lacks"
	if waiting, _ := a.out.waiting(); waiting > 0 {
		lacking = "the archive and the spool lack"
	}
	return fmt.Errorf("%s the revisions from %d on: %w", lacking, a.end.First, cmp.Or(cause, errStore))
}
