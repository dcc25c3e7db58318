package archiver

import (
	"context"
	"time"
)

// Status describes a run.
type Status struct {
	Active  bool // it holds the lock
	Standby bool // it has found that another run is active

	Revision int64 // with which the archive ends
	Lag      int64 // number of revisions that are not archived yet
	// CompleteUntil is the moment up to which every change is archived. It is zero if it is unknown.
	CompleteUntil time.Time

	// These are of this run.
	Segments int
	Bytes    int64 // stored size of the segments
	Gaps     int

	SpoolSegments int // segments that wait for the repository
	SpoolBytes    int64
}

// status describes the run without its spool.
func (s *state) status() Status {
	now := Status{
		Active: s.Phase.IsActive(), Standby: s.standby, Revision: s.archived(), Lag: max(0, s.reached-s.archived()),
		CompleteUntil: s.completeUntil, Segments: s.segments, Bytes: s.bytes, Gaps: s.Gaps,
	}
	if now.CompleteUntil.IsZero() && s.base != nil { // the log has no segment yet
		now.CompleteUntil = s.base.CreatedAt
	}
	return now
}

// keepReporting reports the status once an interval, until ctx is done.
func (a *archiver) keepReporting(ctx context.Context) {
	tick := time.NewTicker(a.Interval)
	defer tick.Stop()
	for {
		a.reportStatus()
		select {
		case <-tick.C:
		case <-a.statusDue:
		case <-ctx.Done():
			return
		}
	}
}

// reportStatus passes the status to Observe.
func (a *archiver) reportStatus() {
	if a.Observe == nil {
		return
	}
	now := a.state().status()
	now.SpoolSegments, now.SpoolBytes = a.out.waiting()
	if end := a.out.stuckAt.Load(); end != nil { // the spool is not a part of the archive
		now.Lag += max(0, now.Revision-end.Revision)
		now.Revision, now.CompleteUntil = end.Revision, end.To
	}
	a.Observe(now)
}
