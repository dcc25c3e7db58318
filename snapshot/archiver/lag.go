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

// trackRevision reads the revision of the cluster every second, until stop is called. The lag therefore also grows while
// there is no watch.
func (a *archiver) trackRevision(ctx context.Context, client Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		for sleep.For(ctx, time.Second) == nil {
			if now, err := readRevision(ctx, client); err == nil {
				a.state.setReached(now.Header.GetRevision())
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

// unstored returns the error of a stopped run. It names the first missing revision if the log lacks changes that were
// passed to fallBehind. A standby leaves them to the active run. cause can be nil.
func (a *archiver) unstored(cause error) error {
	if a.end != nil && a.end.First <= a.overdue && !a.state.current().Standby {
		return fmt.Errorf("the archive lacks the revisions from %d on: %w", a.end.First, cmp.Or(cause, errStore))
	}
	return cause
}
