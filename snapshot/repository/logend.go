package repository

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// leadToEnd selects the last revision of a history. idle, which can be nil, shows whether the log was once longer.
func (r *route) leadToEnd(h *archive.History, idle *archive.Mark) {
	r.revision, r.at = h.Last, completeUntil(lastTime(h), h.Last, idle)
	note := fmt.Sprintf("the log ends at revision %d", h.Last)
	if !r.at.IsZero() {
		note += fmt.Sprintf(" (%s)", formatMillisecond(r.at))
	}
	r.notes = append(r.notes, note)
	if idle != nil && idle.Revision > h.Last {
		r.noteDoubt("the revisions %d to %d had been archived by %s, but are MISSING in this repository", h.Last+1, idle.Revision, formatMillisecond(idle.To))
	}
}

// lastTime returns the time of the last mark in a history, or zero.
func lastTime(h *archive.History) time.Time {
	for _, m := range slices.Backward(h.Segments) {
		if m.LastMark != nil {
			return m.LastMark.To
		}
	}
	return time.Time{}
}

// completeUntil returns the end of a log whose last segment ends at a time and a revision. idle can be nil.
func completeUntil(at time.Time, revision int64, idle *archive.Mark) time.Time {
	if idle != nil && idle.Revision == revision {
		return archive.Later(at, idle.To)
	}
	return at
}

// roundedToEnd returns the time of the last mark if at is that time rounded up, as a history prints it, and
// the intact log ends before at. Otherwise it returns at.
func roundedToEnd(at time.Time, h *archive.History, idle *archive.Mark) time.Time {
	last := lastTime(h)
	if h.Broken == nil && at.Equal(archive.RoundUp(last)) && (idle == nil || idle.Revision <= h.Last && idle.To.Before(at)) {
		return last
	}
	return at
}
