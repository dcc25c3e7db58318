package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// A cluster whose disk was rolled back writes other changes under the same revisions. Its oldest keys stay the same, so
// both histories can have one lineage.

// checkBase compares the last change in the base with the same revision in the log.
func (r *route) checkBase(ctx context.Context, db *mvccdb.DB) error {
	err := r.witness.CheckBase(ctx, r.base.AsBase(), db)
	if !errors.Is(err, archive.ErrOtherHistory) {
		return err
	}
	advice := "the cluster was probably rolled back; restore this backup without the change log"
	if r.spare != nil {
		if _, err := r.witness.CheckAfter(ctx, r.spare.LatestRevision(), r.revision); err == nil {
			advice += ", or restore the change log from another backup:" + hint.Command("etcdkit", "snapshot", "restore", r.location+r.spare.Name, "--to-revision", fmt.Sprint(r.revision))
		}
	}
	return hint.With(fmt.Errorf("%w: %w", ErrBase, err), "%s", advice)
}

// spareBase returns the best backup for the revision of a route except its base, or nil.
func (f *routeFinder) spareBase(r *route) *Backup {
	for _, b := range f.bases() {
		if b != r.base && b.Lineage == r.base.Lineage && b.LatestRevision() <= r.revision {
			return b
		}
	}
	return nil
}

// resolveEnd finds the last revision of the newest history, or of the log after the named backup.
func (f *routeFinder) resolveEnd(ctx context.Context, r *route) error {
	end := f.history().End(f.choice.AnyQuorum)
	if end == nil {
		return f.refuse(ctx, errAllNewer)
	}
	base := f.Backup(end.Tip)
	if base == nil {
		lost := fmt.Errorf("%w: the change log continues up to revision %d, but its full backups are unusable", ErrBase, end.Archived)
		if !f.choice.OlderOK {
			return f.refuse(ctx, lost)
		}
		base = f.Backup(end.Base)
		r.noteDoubt("%v", lost)
	}
	if end.Doubt != nil {
		r.noteDoubt("ignoring backup %s, which has a lower revision than the change log; if the cluster has lost data, this backup is newer", end.Doubt.Name)
	}
	f.anchor, f.resolved = base, true
	log := f.logOf(base)
	idle := log.LastIdle(ctx) // first, because the log grows
	h, err := log.History(ctx, base.LatestRevision(), archive.End)
	if err == nil && (h.Last < end.Archived || (idle != nil && h.Last < idle.Revision)) {
		h, err = log.History(ctx, base.LatestRevision(), archive.End) // its listing may have been incomplete
	}
	if err != nil {
		return err
	}
	if h.Broken != nil {
		return f.refuse(ctx, fmt.Errorf("find the end of the change log: %w", h.Broken))
	}
	r.leadToEnd(h, idle)
	for _, b := range f.backupsOf(f.Timeline.DamagedAfter(end.Latest, h.Last, r.at)) {
		if !f.choice.OlderOK {
			return hint.With(fmt.Errorf("find the end of the change log: %w: %s", ErrYounger, b.fault()),
				"the newest usable state is older; restore it with --older-ok, or select %s and revision %d", f.location+base.Name, h.Last)
		}
		r.noteDoubt("%v: %s", ErrYounger, b.fault())
	}
	return nil
}

// noteUnconnected adds a note if the log does not lead from the base of a route to the latest backup.
func (f *routeFinder) noteUnconnected(ctx context.Context, r *route) {
	latest := r.base
	for _, b := range f.all {
		if (f.usable(b) || b.isDamaged()) && !f.Facts(b).IsOlder(f.Facts(latest)) {
			latest = b
		}
	}
	if latest == r.base {
		return
	}
	windows, err := f.Windows(ctx)
	first, last := f.indexOf(r.base, windows), f.indexOf(latest, windows)
	switch known := err == nil && first >= 0 && first <= last; {
	case known && first == last:
	case known && !slices.ContainsFunc(windows[first+1:last+1], func(w archive.Window) bool { return !f.archiverResumed(w, r.base.Lineage) }):
		r.noteDoubt("revision %d is from before a gap in the change log; the archiver found no sign of another history after the gap", r.revision)
	default:
		r.noteDoubt("the change log does not lead from revision %d to the latest backup %s; "+
			"if the cluster was rolled back in between, this is a state of its earlier history", r.revision, latest.Name)
	}
}

// archiverResumed reports whether an archiver has continued a lineage with a window. It compares the cluster with the end
// of the log first, and begins a new lineage if they differ.
func (f *routeFinder) archiverResumed(w archive.Window, lineage string) bool {
	return w.Lineage == lineage && slices.ContainsFunc(f.all, func(b *Backup) bool {
		return b.Lineage == lineage && b.LatestRevision() == w.First && b.Writer.Base == archive.LaterBase
	})
}

// noteOtherHistory adds a note if an earlier history has the revision of a route, too.
func (f *routeFinder) noteOtherHistory(ctx context.Context, r *route) {
	if (len(r.base.Apart) == 0 && len(f.Timeline.Histories) == 1) || !isLatest(f.choice.Name) {
		return
	}
	_ = f.LoadAll(ctx) // the route does not need the earlier history
	windows, _ := f.listing.windowsUpToForks(ctx, f.all)
	for _, w := range windows {
		if !f.history().Has(w.Lineage) && w.First <= r.revision && r.revision <= w.Last {
			r.noteDoubt("an earlier history also has a revision %d; to select it, use a time, or this revision of the backup %s", r.revision, f.location+w.Bases[0])
		}
	}
}

// lostBase returns the last backup before the moment if it is damaged, and if the log does not replace it. Otherwise it returns nil.
func (f *routeFinder) lostBase(windows []archive.Window) (lost *Backup) {
	for _, b := range f.all {
		hasMoment := f.isBefore(b) || (b.LatestRevision() == f.Revision && f.Time.IsZero())
		switch {
		case b.isDamaged() && hasMoment && f.indexOf(b, windows) < 0:
			lost = b
		case f.usable(b) && f.isBefore(b) && (lost == nil || !f.Facts(b).IsOlder(f.Facts(lost))):
			lost = nil
		}
	}
	return lost
}

// LostBases describes each damaged or missing backup without which a part of the log cannot be restored.
func (c *Contents) LostBases() (lines []string) {
	for _, b := range c.Backups {
		if b.isLostBase(c.Windows, c.logs[b.ClusterID]) {
			lines = append(lines, "a part of the change log cannot be restored, because its base is unusable: "+b.fault())
		}
	}
	if len(lines) == 0 && c.orphans != nil {
		return []string{c.orphans.Error()}
	}
	return append(lines, EarlierOrphans(c.logs, c.Backups)...)
}

// DamagedBases returns the damaged or unreadable backups that an archiver may have saved, or that a part of the log needs.
func (l *Listing) DamagedBases(all []*Backup, windows []archive.Window) []*Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool {
		mayBeBase := b.IsFromArchiver() || (b.Schema == 0 && len(l.Logs[b.ClusterID]) > 0)
		return (!mayBeBase || !b.isDamaged()) && !b.isLostBase(windows, l.Logs[b.ClusterID])
	})
}

// isLostBase reports whether a backup is damaged, and the log continues after it outside all windows.
func (b *Backup) isLostBase(windows []archive.Window, log []store.Object) bool {
	if !b.isDamaged() || (b.Schema != 0 && !archive.HasLineage(b.ClusterID, log, b.Lineage)) {
		return false
	}
	if slices.ContainsFunc(windows, func(w archive.Window) bool { return (b.Schema == 0 || b.Lineage == w.Lineage) && b.isWithin(w) }) {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(windows), func(w archive.Window) bool {
		return w.ClusterID != b.ClusterID || (b.Schema != 0 && w.Lineage != b.Lineage)
	})
	return archive.LastOutside(b.ClusterID, log, own) > b.LatestRevision()
}

// isDamaged reports whether a backup is unusable for another reason than a missing quorum.
func (b *Backup) isDamaged() bool { return !b.Good() && (b.Quorum || b.Schema == 0) }

// fault names a damaged backup and its damage.
func (b *Backup) fault() string { return b.Name + ": " + b.Damage() }

// Damage says why a damaged backup is unusable.
func (b *Backup) Damage() string { return cmp.Or(b.Problem, "a verification has found damage") }

// isWithin reports whether the revision of a backup, or else its time, is in a window of any history.
func (b *Backup) isWithin(w archive.Window) bool {
	if b.Schema == 0 {
		return w.From.Unix() <= b.CreatedAt.Unix() && b.CreatedAt.Unix() < w.To.Unix()
	}
	return w.First <= b.LatestRevision() && b.LatestRevision() <= w.Last
}
