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
	advice := "the cluster was probably rolled back; restore this backup without the log"
	if r.spare != nil {
		if _, err := r.witness.CheckAfter(ctx, r.spare.LatestRevision(), r.revision); err == nil {
			advice += ", or restore the log from another backup:" + hint.Command("etcdkit", "snapshot", "restore", r.location+r.spare.Name, "--to-revision", fmt.Sprint(r.revision))
		}
	}
	return hint.With(fmt.Errorf("%w: %w", ErrBase, err), "%s", advice)
}

// spareBase returns the best backup for the revision of a route except its base, or nil.
func (f *routeFinder) spareBase(r *route) *Backup {
	for _, b := range newestFirst(f.bases()) {
		if b != r.base && b.LatestRevision() <= r.revision {
			return b
		}
	}
	return nil
}

// newestFirst sorts backups by revision and then by time. A log that begins at a revision belongs to its last backup.
func newestFirst(all []*Backup) []*Backup {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b *Backup) int {
		return cmp.Or(cmp.Compare(b.LatestRevision(), a.LatestRevision()), b.Order().Compare(a.Order()))
	})
	return all
}

// resolveEnd finds the last revision of the newest history. latest is the newest usable backup.
func (f *routeFinder) resolveEnd(ctx context.Context, r *route, latest *Backup) error {
	base, err := f.baseOfNewestLog(ctx, r, latest)
	if err != nil {
		return err
	}
	f.lineage = base.Lineage
	log := f.logOf(base)
	idle := log.LastIdle(ctx) // first, because the log grows
	h, err := log.History(ctx, base.LatestRevision(), archive.End)
	if err == nil && (h.Last < archive.LastListed(base.ClusterID, f.Logs[base.ClusterID]) || idle != nil && h.Last < idle.Revision) {
		h, err = log.History(ctx, base.LatestRevision(), archive.End) // its listing may have been incomplete
	}
	if err != nil {
		return err
	}
	if h.Broken != nil {
		return f.refuse(ctx, fmt.Errorf("find the end of the log: %w", h.Broken))
	}
	r.leadToEnd(h, idle)
	reached := archive.Window{Lineage: base.Lineage, Last: h.Last, To: r.at}
	if idle != nil && idle.Revision == h.Last {
		reached.To = archive.Later(reached.To, idle.To)
	}
	for _, b := range f.all {
		if !b.isDamaged() || b.isOlder(base) || b.isIn(reached) {
			continue
		}
		if !f.choice.OlderOK {
			return hint.With(fmt.Errorf("find the end of the log: %w: %s", ErrYounger, b.fault()),
				"the newest usable state is older; restore it with --older-ok, or select %s and revision %d", f.location+base.Name, h.Last)
		}
		r.noteDoubt("%v: %s", ErrYounger, b.fault())
	}
	return nil
}

// baseOfNewestLog returns latest, unless the log of another lineage has continued after it. An encrypted backup begins a new
// lineage if it finds no proof, even beside a running archiver. Clocks decide between both, so a note names what is ignored.
func (f *routeFinder) baseOfNewestLog(ctx context.Context, r *route, latest *Backup) (_ *Backup, err error) {
	if !isLatest(f.choice.Name) {
		return latest, nil
	}
	log := f.Logs[latest.ClusterID]
	end, err := archive.Beyond(ctx, f.Repo, latest.ClusterID, log, latest.LatestRevision())
	if err := newerLogError(latest, err); err != nil && !archive.EndsIn(log, latest.Lineage) && archive.StoredSince(log, latest.beganBy()) {
		return nil, hint.With(err, "to use this backup without the log, select %s", f.location+latest.Name)
	}
	if end == nil || end.Lineage == latest.Lineage || slices.Contains(latest.Apart, end.Lineage) {
		return latest, nil
	}
	if end.NewestMark() != nil && f.logEndingWith(ctx, end).until.Before(latest.beganBy()) {
		if !slices.Contains(latest.Supersedes, end.Lineage) {
			last := archive.NewListedEnds(latest.ClusterID, log).Of(end.Lineage)
			r.noteDoubt("ignoring the log up to revision %d: backup %s is newer, and has another lineage", last, latest.Name)
		}
		return latest, nil
	}
	r.noteDoubt("ignoring backup %s: the log is newer, and has another lineage", latest.Name)
	if f.all, err = f.Backups(ctx); err != nil {
		return nil, err
	}
	f.lineage = end.Lineage
	if bases := newestFirst(f.bases()); len(bases) > 0 {
		return bases[0], nil
	}
	return nil, f.refuse(ctx, fmt.Errorf("%w: segment %s is newer than backup %s, but its lineage has no usable backup", ErrBase, end.Name, latest.Name))
}

// noteUnconnected adds a note if the log does not lead from the base of a route to the latest backup.
func (f *routeFinder) noteUnconnected(ctx context.Context, r *route) {
	latest := r.base
	for _, b := range f.all {
		if (f.usable(b) || b.isDamaged()) && !b.isOlder(latest) {
			latest = b
		}
	}
	if latest == r.base {
		return
	}
	windows, err := f.Windows(ctx, f.all)
	first, last := slices.IndexFunc(windows, r.base.isIn), slices.IndexFunc(windows, latest.isIn)
	switch known := err == nil && first >= 0 && first <= last; {
	case known && first == last:
	case known && !slices.ContainsFunc(windows[first+1:last+1], func(w archive.Window) bool { return !f.archiverResumed(w, r.base.Lineage) }):
		r.noteDoubt("revision %d is from before a gap in the log; the archiver found no sign of another history after the gap", r.revision)
	default:
		r.noteDoubt("the log does not lead from revision %d to the latest backup %s; "+
			"if the cluster was rolled back in between, this is a state of its earlier history", r.revision, latest.Name)
	}
}

// archiverResumed reports whether an archiver has continued a lineage with a window. It compares the cluster with the end
// of the log first, and begins a new lineage if they differ.
func (f *routeFinder) archiverResumed(w archive.Window, lineage string) bool {
	return w.Lineage == lineage && slices.ContainsFunc(f.all, func(b *Backup) bool {
		return b.isIn(w) && b.LatestRevision() == w.First && b.Writer.Base == archive.LaterBase
	})
}

// noteOtherHistory adds a note if an earlier history has the revision of a route, too.
func (f *routeFinder) noteOtherHistory(ctx context.Context, r *route) {
	if len(r.base.Apart) == 0 || !isLatest(f.choice.Name) {
		return
	}
	all, _ := f.Backups(ctx) // the route does not need the earlier history
	windows, _ := f.windowsUpToForks(ctx, all)
	for _, w := range windows {
		if slices.Contains(r.base.Apart, w.Lineage) && w.First <= r.revision && r.revision <= w.Last {
			r.noteDoubt("an earlier history also has a revision %d; to select it, use a time, or this revision of the backup %s", r.revision, f.location+w.Bases[0])
		}
	}
}

// lostBase returns the last backup before the moment if it is damaged, and if the log does not replace it. Otherwise it returns nil.
func (f *routeFinder) lostBase(all []*Backup, windows []archive.Window) (lost *Backup) {
	for _, b := range all {
		switch {
		case b.isDamaged() && (f.isBefore(b) || b.LatestRevision() == f.Revision && f.Time.IsZero()) && !slices.ContainsFunc(windows, b.isIn):
			lost = b
		case f.usable(b) && f.isBefore(b) && (lost == nil || !b.isOlder(lost)):
			lost = nil
		}
	}
	return lost
}

// LostBases describes each damaged or missing backup without which a part of the log cannot be restored.
func (c *Contents) LostBases() (lines []string) {
	for _, b := range c.Backups {
		if b.isLostBase(c.Windows, c.logs[b.ClusterID]) {
			lines = append(lines, "a part of the log cannot be restored, because its base is unusable: "+b.fault())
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
		mayBeBase := b.IsFromArchiver() || b.Schema == 0 && len(l.Logs[b.ClusterID]) > 0
		return (!mayBeBase || !b.isDamaged()) && !b.isLostBase(windows, l.Logs[b.ClusterID])
	})
}

// isLostBase reports whether a backup is damaged, and the log continues after it outside all windows.
func (b *Backup) isLostBase(windows []archive.Window, log []store.Object) bool {
	if !b.isDamaged() || slices.ContainsFunc(windows, b.isIn) {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(windows), func(w archive.Window) bool {
		return w.ClusterID != b.ClusterID || b.Schema != 0 && w.Lineage != b.Lineage
	})
	return archive.LastOutside(b.ClusterID, log, own) > b.LatestRevision()
}

// isDamaged reports whether a backup is unusable for another reason than a missing quorum.
func (b *Backup) isDamaged() bool { return !b.Good() && (b.Quorum || b.Schema == 0) }

// fault names a damaged backup and its damage.
func (b *Backup) fault() string { return b.Name + ": " + b.Damage() }

// Damage says why a damaged backup is unusable.
func (b *Backup) Damage() string { return cmp.Or(b.Problem, "a verification has found damage") }

// isOlder reports whether a backup is certainly older than another one. Without a manifest, only its second is known.
func (b *Backup) isOlder(other *Backup) bool {
	if b.Schema == 0 {
		return b.CreatedAt.Unix() < other.CreatedAt.Unix()
	}
	return b.Order().Before(other.Order())
}

// isIn reports whether a window contains the state of a backup.
func (b *Backup) isIn(w archive.Window) bool {
	if b.Schema == 0 {
		return w.From.Unix() <= b.CreatedAt.Unix() && b.CreatedAt.Unix() < w.To.Unix()
	}
	return b.Lineage == w.Lineage && w.First <= b.LatestRevision() && b.LatestRevision() <= w.Last
}
