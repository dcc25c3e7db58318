package repository

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/timeline"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// readEnd returns the end of the history of a good backup, and the window of the log that goes furthest. The window is nil if there is none.
func (v *View) readEnd(ctx context.Context, b *Backup) (*timeline.End, *archive.Window, error) {
	err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForEnd(!b.Quorum) })
	end := v.historyOf(b).End(!b.Quorum)
	if err != nil || end == nil || end.Tip == nil {
		return end, nil, err
	}
	tip := v.Backup(end.Tip)
	own := slices.DeleteFunc(slices.Clone(v.all), func(b *Backup) bool { return b.Lineage != tip.Lineage }) // other logs cost requests
	windows, err := v.listing.windowsUpToForks(ctx, own)
	return end, windowOf(tip, windows), err
}

// isWhole reports whether a restore accepts an end as the newest state. w is the window of its tip, and can be nil.
func (v *View) isWhole(end *timeline.End, w *archive.Window) bool {
	var until time.Time
	if w != nil {
		until = w.To
	}
	isBroken := end.Archived > end.Revision || (w != nil && (w.BrokenUpTo > 0 || w.EndInDoubt))
	s := end.Latest.History().Setback(false)
	return !isBroken && len(v.Timeline.DamagedAfter(end.Latest, end.Revision, until)) == 0 && (s == nil || !s.IsEmptied())
}

// newestMoment is Contents.NewestMoment.
func (v *View) newestMoment(windows []archive.Window, hasOrphans bool) string {
	end := v.Timeline.Current().End(false)
	if end == nil || hasOrphans {
		return ""
	}
	w := windowOf(v.Backup(end.Base), windows)
	switch {
	case v.isWhole(end, w):
		return "end"
	case w != nil && !w.EndInDoubt:
		return fmt.Sprint(w.Last)
	}
	return ""
}

// Omitted is the part of a change log that is newer than a backup.
type Omitted struct {
	Archived int64         // the last revision that was archived
	Revision int64         // the last one that can be restored; it can be that of the backup
	Mark     *archive.Mark // the last one up to Revision; it can be nil
	// Base is "" if the end of the log selects Revision. Otherwise it is the name of the backup from which it can be restored.
	Base string
}

// Omitted returns what the log has after the latest backup. It returns nil if there is nothing, or if the source selects another state.
func (o *Opened) Omitted(ctx context.Context) *Omitted {
	if !o.latest || len(o.view.listing.Logs) == 0 {
		return nil
	}
	v, own := o.view, o.backup.LatestRevision()
	end, w, _ := v.readEnd(ctx, o.backup) // if the log cannot be read, its names still show that it goes further
	if end == nil {
		return nil
	}
	found := &Omitted{Archived: end.Archived, Revision: own}
	hasOrphans := end.Orphaned > 0 && v.listing.CheckOrphans(ctx, v.all) != nil
	if hasOrphans {
		found.Archived = end.Orphaned
	}
	if w != nil {
		found.Archived = max(found.Archived, w.Last, w.BrokenUpTo)
	}
	if found.Archived <= own {
		return nil
	}
	if w != nil && w.Last > own {
		found.Revision, found.Mark = w.Last, w.End()
		if hasOrphans || !v.isWhole(end, w) {
			found.Base = end.Tip.Name
		}
	}
	return found
}

// LaterChanges returns the last revision of the log after the latest backup, and its last mark, which can be nil. The
// revision is 0 if there is no such log, or if the source selects another state.
func (o *Opened) LaterChanges(ctx context.Context) (revision int64, last *archive.Mark) {
	if found := o.Omitted(ctx); found != nil {
		return found.Archived, found.Mark
	}
	return 0, nil
}

// leadToEnd selects the last revision of a history. idle, which can be nil, shows whether the log was once longer.
func (r *route) leadToEnd(h *archive.History, idle *archive.Mark) {
	end := completeUntil(lastMark(h), h.Last, idle)
	r.revision = h.Last
	if end != nil {
		r.at = end.To
	}
	r.notes = append(r.notes, "the change log ends at "+archive.Dated(h.Last, end))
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
	if last != nil && h.Broken == nil && at.Equal(archive.RoundUp(last.To)) && (idle == nil || (idle.Revision <= h.Last && idle.To.Before(at))) {
		return last.To
	}
	return at
}

// followUsers considers users and roles that were changed after the revision of a route, but before its moment. Such a change
// creates no revision. The route therefore uses the last backup of exactly this revision, or else a restore reports the change.
func (f *routeFinder) followUsers(ctx context.Context, r *route, m Moment) {
	bases := f.bases()
	slices.Reverse(bases) // the last one counts
	for _, b := range bases {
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
