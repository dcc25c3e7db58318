package archiver

import (
	"context"
	"sync"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
)

// followEnd reads the end of the log once an interval until stop is called. A standby with a spool can then take over
// while the repository is away.
func (a *archiver) followEnd(ctx context.Context, client Client) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ended := ctx.Err(); a.Spool != "" && ended == nil; ended = sleep.For(ctx, a.Interval) {
			now, err := readRevision(ctx, client)
			if err != nil {
				continue
			}
			if _, end, _ := findEnd(ctx, a.Repository, output.ID(now.Header.GetClusterId()), now.Header.GetRevision()); end != nil {
				a.standbyEnd = end
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// provenStandbyEnd returns the last segment that this run has seen as a standby if the cluster continues it, else nil. The active
// run may have archived more since, so an end that the cluster does not prove is not evidence of a gap. It never watches a large backlog.
func (a *archiver) provenStandbyEnd(ctx context.Context, client Client, revision int64) *changelog.Manifest {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if a.standbyEnd == nil || revision-a.standbyEnd.Last > a.MaxBacklog || watch.AfterSegment(a.standbyEnd).Check(ctx, client) != nil {
		return nil
	}
	return a.standbyEnd
}
