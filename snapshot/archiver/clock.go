package archiver

import (
	"context"
	"sync"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// compareEvery is the time between two comparisons of the clocks.
const compareEvery = time.Minute

// clock returns the time of this machine, or that of the repository if both differ too much. The runs that write one
// log on several machines share the repository, so one wrong clock among them does not change the times in the log.
type clock struct {
	local func() time.Time

	mu          sync.Mutex
	here, there time.Time // both clocks at their last comparison; zero if they agree
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.local()
	if c.there.IsZero() {
		return now
	}
	return c.there.Add(now.Sub(c.here)) // does not change if the wall clock of this machine is set
}

// compare returns how much the clock of this machine is ahead of that of the repository, or 0 if both agree.
func (c *clock) compare(there time.Time) (ahead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.here, c.there = c.local(), there
	ahead = c.here.Round(0).Sub(there)
	if ahead.Abs() <= timeline.LogSkew {
		c.here, c.there, ahead = time.Time{}, time.Time{}, 0
	}
	return ahead
}

// compareClocks compares the clock of this machine with that of the repository. It reports a difference once.
func (a *archiver) compareClocks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	there, err := a.Repository.Now(ctx)
	if err != nil { // the last comparison still counts
		return
	}
	ahead := a.clock.compare(there)
	if reported := a.differs.Swap(ahead != 0); ahead != 0 && !reported {
		direction := "ahead of"
		if ahead < 0 {
			direction = "behind"
		}
		a.warn("the clock of this machine is %s %s the clock of the repository, which sets the times in the change log: synchronize both clocks with NTP",
			output.Duration(ahead.Abs().Round(time.Second)), direction)
	}
}

// keepClock calls compareClocks again and again, until ctx is done.
func (a *archiver) keepClock(ctx context.Context) {
	tick := time.NewTicker(compareEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			a.compareClocks(ctx)
		case <-ctx.Done():
			return
		}
	}
}
