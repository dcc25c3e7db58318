package timeline

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Latest returns the latest usable backup of the current history. If that has none, it returns that of the next history
// that has one, or nil.
func (t *Timeline) Latest(anyQuorum bool) *Backup {
	for _, h := range t.Histories {
		if b := h.Latest(anyQuorum); b != nil {
			return b
		}
	}
	return nil
}

// Latest returns the newest usable backup, or nil. h can be nil.
func (h *History) Latest(anyQuorum bool) *Backup {
	if h == nil {
		return nil
	}
	return Newest(h.Backups, func(b *Backup) bool { return b.isUsable(anyQuorum) })
}

// Newest returns the newest backup that fits among some of one history, oldest first, or nil. It is the last one with the highest
// revision, whatever its time is.
func Newest(all []*Backup, fits func(*Backup) bool) (newest *Backup) {
	hasQuorum := slices.ContainsFunc(all, func(b *Backup) bool { return b.Quorum }) // else the members may have different histories
	for _, b := range all {
		isBehind := hasQuorum && newest != nil && b.Earliest < newest.Earliest
		if fits(b) && !isBehind {
			newest = b
		}
	}
	return newest
}

// lastSaved returns the backup that was saved last among those that fit, in any history, or nil.
func (t *Timeline) lastSaved(fits func(*Backup) bool) *Backup {
	for _, b := range slices.Backward(t.Backups) {
		if fits(b) {
			return b
		}
	}
	return nil
}

// Last returns the backup with quorum that was saved last, whatever its state is. If there is none, it returns the last one without.
func (h *History) Last() *Backup { return h.last }

// log returns the log of the lineage of a backup, or nil.
func (b *Backup) log() *Log {
	if h := b.History(); h != nil {
		return h.t.logs[b.Lineage]
	}
	return nil
}

// isArchived reports whether the lineage of a backup has a log, or is about to get one.
func (b *Backup) isArchived() bool { return b.FromArchiver || b.log() != nil }

// End is the newest state of a history.
type End struct {
	Latest *Backup
	// Revision is the last one that can be restored, from Base.
	Revision int64
	Base     *Backup
	// Archived is the last revision that was stored. If it is higher than Revision, the log is broken. Tip is the backup that
	// this log continues; it is nil if no such backup is usable.
	Archived int64
	Tip      *Backup
	// Doubt is a backup with a lower revision than Archived that may be newer than the log, or nil.
	Doubt *Backup
}

// End returns the newest state, or nil if no backup is usable. h can be nil.
//
// The log that goes furthest need not be that of the latest backup. A job that cannot read gives each backup a lineage of its
// own, while the archiver continues its log beside it. So all logs of the history are compared.
func (h *History) End(anyQuorum bool) *End {
	latest := h.Latest(anyQuorum)
	if latest == nil {
		return nil
	}
	e := &End{Latest: latest, Revision: latest.reach(), Base: latest, Archived: latest.Latest, Tip: latest}
	if own := latest.log(); own != nil {
		e.Archived = max(e.Archived, own.Last)
	}
	for _, name := range h.logged() {
		log := h.t.logs[name]
		base := h.lastBase(name, math.MaxInt64, anyQuorum)
		reach := int64(0)
		if base != nil {
			reach = base.reach()
		}
		// The log of a quiet cluster ends with the revision of a backup, but says that it is still current.
		isQuiet := reach == e.Archived && e.Tip != nil && e.Tip.log() == nil
		if log.Last > e.Archived || isQuiet {
			e.Archived = max(e.Archived, log.Last)
			e.Tip = base
		}
		if reach > e.Revision {
			e.Revision = reach
			e.Base = base
		}
	}
	// A suspect that seems to have been saved after the log had ended may be the newer state. This holds even if the pause is too
	// short to prove a rollback, see findConflictsWithLogs.
	for _, s := range h.t.suspects() {
		leadsToEnd := e.Tip != nil && s.log == e.Tip.log()
		if leadsToEnd && s.log.End != nil && s.pause() > 0 {
			e.Doubt = s.backup
		}
	}
	return e
}

// IsSelected reports whether the query for the end leads to Revision without a doubt. Otherwise it must be named. w is the
// window of Base, and can be nil.
func (e *End) IsSelected(w *Window) bool {
	h := e.Latest.History()
	w = cmp.Or(w, &Window{})
	isBroken := e.Archived > e.Revision || w.BrokenUpTo > 0 || w.EndInDoubt
	if isBroken || len(h.t.Orphans()) > 0 || len(h.t.damagedAfter(e.Latest, e.Revision, w.To)) > 0 {
		return false
	}
	return h.Rollback(false) == nil && h.Wipe() == nil // a restore refuses the end after a loss
}

// Written returns the last revision that is known to have been archived, even if its segments or all its bases are lost. w is
// the window of Tip, and can be nil.
func (e *End) Written(w *Window) int64 {
	last := max(e.Archived, cmp.Or(w, &Window{}).BrokenUpTo)
	for _, log := range e.Latest.History().t.Orphans() {
		last = max(last, log.Last)
	}
	return last
}

// LastLogged returns the highest revision that an archiver has begun to store, in any history, or 0.
func (t *Timeline) LastLogged() int64 { return t.facts.LastLogged }

// Reached returns the highest revision that the cluster is known to have had, in any history.
func (t *Timeline) Reached() int64 {
	revision := t.LastLogged()
	for _, b := range t.Backups {
		revision = max(revision, b.Latest, b.Reached)
	}
	return revision
}

// logged returns the lineages of the history that have a log.
func (h *History) logged() []string {
	return slices.DeleteFunc(h.t.logged(), func(name string) bool { return !h.Has(name) })
}

// lastBase returns the usable backup of a lineage with the highest revision up to a limit, or nil.
func (h *History) lastBase(lineage string, limit int64, anyQuorum bool) (last *Backup) {
	for _, b := range h.Backups {
		isBase := b.Lineage == lineage && b.isUsable(anyQuorum) && b.Latest <= limit
		if isBase && (last == nil || b.Latest >= last.Latest) {
			last = b
		}
	}
	return last
}

// unknownLogs returns the logs that reach a revision, and whose lineages no backup mentions.
func (h *History) unknownLogs(revision int64) []*Log {
	known := make(map[*Log]bool)
	for _, log := range h.t.logs {
		known[log] = true
	}
	return slices.DeleteFunc(slices.Clone(h.t.facts.Logs), func(log *Log) bool { return log.Last < revision || known[log] || h.callsApart(log.Tag) })
}

// MayHideNewerState reports whether a backup is damaged, and may have a newer state than the latest usable one. A restore of that
// one would then lose writes that were saved, so the operator must ask for it.
//
// A later time is not enough if the manifest shows a lower revision in the same lineage: that member was just behind. In another
// lineage, a lower revision may be the newest state after a rollback.
func (b *Backup) MayHideNewerState(latest *Backup) bool {
	if !b.IsDamaged() || b.isOlder(latest) {
		return false
	}
	hasSameLineage := b.Known && b.Lineage != "" && b.Lineage == latest.Lineage
	return !hasSameLineage || b.Latest >= latest.Earliest
}

// damagedAfter returns the backups that may hide a newer state than the latest usable one, except those that the log replaces.
// The log is complete up to a revision and a time.
func (t *Timeline) damagedAfter(latest *Backup, revision int64, until time.Time) (newer []*Backup) {
	isInLog := func(b *Backup) bool {
		if !b.Known { // only its name has a time
			return b.Created.Unix() < until.Unix()
		}
		return b.History() == latest.History() && b.Latest <= revision
	}
	for _, b := range t.Backups {
		if b.MayHideNewerState(latest) && !isInLog(b) {
			newer = append(newer, b)
		}
	}
	return newer
}

// Bases returns the usable backups, the highest revision first. A log that begins at a revision belongs to its last backup.
// h can be nil.
func (h *History) Bases(anyQuorum bool) []*Backup {
	if h == nil {
		return nil
	}
	bases := slices.DeleteFunc(slices.Clone(h.Backups), func(b *Backup) bool { return !b.isUsable(anyQuorum) })
	slices.Reverse(bases)
	slices.SortStableFunc(bases, func(a, b *Backup) int { return cmp.Compare(b.Latest, a.Latest) })
	return bases
}

// FirstWith returns the first usable backup that has reached a revision, or nil. A backup contains its history back to the last
// compaction, so no other one reaches further back from there.
func (h *History) FirstWith(revision int64, anyQuorum bool) (first *Backup) {
	for _, b := range h.Backups {
		hasRevision := b.isUsable(anyQuorum) && b.Earliest >= revision
		isEarlier := first == nil || b.Earliest < first.Earliest
		if hasRevision && isEarlier {
			first = b
		}
	}
	return first
}
