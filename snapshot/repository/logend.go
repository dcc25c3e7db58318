package repository

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// leadToEnd selects the last revision of a history. idle, which can be nil, shows whether the log was once longer.
func (r *route) leadToEnd(h *archive.History, idle *archive.Mark) {
	end := completeUntil(lastMark(h), h.Last, idle)
	if r.revision = h.Last; end != nil {
		r.at = end.To
	}
	r.notes = append(r.notes, "the log ends at "+archive.Dated(h.Last, end))
	if idle != nil && idle.Revision > h.Last {
		r.noteDoubt("the revisions %d to %d had been archived by %s, but are MISSING in this repository", h.Last+1, idle.Revision, archive.FormatTime(idle.To))
	}
}

// lastMark returns the last mark in a history, or nil.
func lastMark(h *archive.History) *archive.Mark {
	for _, m := range slices.Backward(h.Segments) {
		if m.LastMark != nil {
			return m.LastMark
		}
	}
	return nil
}

// completeUntil returns the last mark of a log that ends at a revision: that of its segments, or idle. Both can be nil.
func completeUntil(last *archive.Mark, revision int64, idle *archive.Mark) *archive.Mark {
	if idle != nil && idle.Revision == revision && (last == nil || idle.To.After(last.To)) {
		return idle
	}
	return last
}

// roundedToEnd returns the time with which a history ends if at is that time rounded up, as messages and histories print it.
// Otherwise it returns at.
func roundedToEnd(at time.Time, h *archive.History, idle *archive.Mark) time.Time {
	last := lastMark(h)
	if end := completeUntil(last, h.Last, idle); end != nil && at.After(end.To) && at.Sub(end.To) < time.Millisecond {
		return end.To
	}
	if last != nil && h.Broken == nil && at.Equal(archive.RoundUp(last.To)) && (idle == nil || idle.Revision <= h.Last && idle.To.Before(at)) {
		return last.To
	}
	return at
}

// followUsers considers users and roles that were changed after the revision of a route, but before its moment. Such a change
// creates no revision. The route therefore uses the last backup of exactly this revision, or else a restore reports the change.
func (f *routeFinder) followUsers(ctx context.Context, r *route, m Moment) {
	for _, b := range f.bases() {
		exact := b.EarliestRevision() == r.revision && b.LatestRevision() == r.revision
		if exact && (m.Time.IsZero() || f.isBefore(b)) && !f.lockedOutOf(b) {
			r.notes[len(r.notes)-1] = fmt.Sprintf("using backup %s, which contains revision %d", ShortID(b.Name), r.revision)
			r.base, r.log = b, nil
		}
	}
	if m.Time.IsZero() {
		if idle := f.logOf(r.base).IdleAuth(ctx, r.revision); idle.ChangedSince(r.auth) {
			r.auth = idle
		}
	}
}
