package timeline

import "slices"

// Rollback is another history that went further than the cluster after it. Members that lose their disks start empty with the same
// cluster ID, and the next backup makes this state the latest. If the cluster has passed the old revision by then, only the record
// of that backup's writer shows it, see IsOvertakenBy.
//
// It ends with a restore of a backup from before it, or when an operator accepts it. A higher revision brings no write back, so it
// only ends a Rollback whose first backup has no sketch: earlier releases have judged those, and their verdict stands.
type Rollback struct {
	Own, Earlier *End     // Earlier belongs to the history that went furthest
	Revision     int64    // to which the cluster is known to have gone back
	Lineages     []string // one of each history that went further
}

// Rollback returns nil unless another history went further, and no operator has replaced it on purpose. h can be nil.
func (h *History) Rollback(anyQuorum bool) *Rollback {
	s := &Rollback{Own: h.End(anyQuorum)}
	if s.Own == nil {
		return nil
	}
	for _, end := range h.otherEnds() {
		revision := s.Own.Revision
		if revision >= end.Archived {
			witnesses, isRestored := end.witnesses()
			if len(witnesses) == 0 || isRestored {
				continue
			}
			revision = witnesses[0].Latest
		}
		s.Lineages = append(s.Lineages, end.Latest.Lineage)
		if s.Earlier == nil || end.Archived > s.Earlier.Archived {
			s.Earlier, s.Revision = end, revision
		}
	}
	if s.Earlier == nil {
		return nil
	}
	return s
}

// otherEnds returns the ends of the other histories that no operator has replaced.
func (h *History) otherEnds() (ends []*End) {
	for _, other := range h.t.Histories {
		if other == h {
			continue
		}
		end := other.End(false)
		if end != nil && other.supersededBy(h) == nil {
			ends = append(ends, end)
		}
	}
	return ends
}

// beginnings returns for each other history its first backup with quorum after this one had ended, oldest first.
func (h *History) beginnings() (first []*Backup) {
	for _, b := range h.t.Backups[slices.Index(h.t.Backups, h.last)+1:] {
		isKnown := slices.ContainsFunc(first, func(other *Backup) bool { return other.History() == b.History() })
		if b.Known && b.Quorum && !isKnown {
			first = append(first, b)
		}
	}
	return first
}

// isBehind reports whether a backup shows a Rollback that outlasts a higher revision. A wrong clock must not raise such an alert, so
// the store must not have received the backups in the other order, unless a writer has found the contradiction.
func (b *Backup) isBehind(end *End) bool {
	earlier := end.Latest.History()
	isInOrder := !b.Arrived.Before(earlier.last.Arrived) || slices.ContainsFunc(b.History().apart(), earlier.Has)
	return earlier.Has(b.Overtaken) || (b.HasSketch() && b.isBelow(end.Archived) && isInOrder)
}

// IsOvertakenBy reports whether a backup that is proven to have another history has lost the writes of b, although its revision
// is not lower. Only its writer may ask: the answer of a reader would change with pruning.
func (b *Backup) IsOvertakenBy(next *Backup) bool {
	return b.Earliest > lockRevisions && next.Earliest >= b.Earliest && next.RaftIndex > 0 && !next.IsRestoredSince(b)
}

// IsRestoredSince reports whether a restore lies between an earlier backup and b. Only a restore brings revisions that the raft
// log has not created.
func (b *Backup) IsRestoredSince(earlier *Backup) bool {
	restored := func(b *Backup) int64 { return b.Earliest - int64(b.RaftIndex) }
	return restored(b) > 0 && (earlier.RaftIndex == 0 || restored(b) > restored(earlier))
}

// IsRolledBackIn reports whether a later backup shows that the cluster has lost the writes of b.
func (b *Backup) IsRolledBackIn(later *Backup) bool {
	return later.HasSketch() && b.precedes(later) && later.isBelow(b.Earliest) && !later.Arrived.Before(b.Arrived)
}

// HasSketch reports whether its KeyStats have a sketch.
func (b *Backup) HasSketch() bool {
	return b.Keys != nil && b.Keys.KeyStats != nil && b.Keys.KeyStats.Sketch != ""
}

// witnesses returns the beginnings of the histories after an end, from one that has gone back to one that was restored. It returns
// nil unless the first has gone back: a later Rollback is that of the history in between.
func (e *End) witnesses() (all []*Backup, isRestored bool) {
	first := e.Latest.History().beginnings()
	if len(first) == 0 || !first[0].isBehind(e) {
		return nil, false
	}
	i := slices.IndexFunc(first, func(b *Backup) bool { return !b.isBehind(e) && b.hasKeysBefore(e) })
	if i < 0 {
		return first, false
	}
	return first[:i+1], true
}

// hasKeysBefore reports whether a backup may have the keys of one up to the end of a history. An early backup with a handful of keys
// proves nothing, because each new installation may have them.
func (b *Backup) hasKeysBefore(end *End) bool {
	h := end.Latest.History()
	counted := slices.DeleteFunc(slices.Clone(h.t.Current().counted()), h.last.isOlder)
	if !b.HasSketch() || !slices.Contains(counted, end.Latest) || end.Latest.Keys.KeyStats.Keys == 0 {
		return true
	}
	return slices.ContainsFunc(counted, func(old *Backup) bool {
		return (old == end.Latest || old.Keys.KeyStats.Keys > handful) && b.hasKeysOf(old)
	})
}

// RollbackWitnesses returns the backups that show that the cluster has gone back, and whether it was restored since. The later
// backups of their histories cannot replace them. h can be nil.
func (h *History) RollbackWitnesses() (all []*Backup) {
	if h == nil {
		return nil
	}
	for _, end := range h.otherEnds() {
		witnesses, _ := end.witnesses()
		all = append(all, witnesses...)
	}
	return all
}

func (n *planner) keepRollbackWitnesses() {
	n.keepFor(ShowsRollback, n.History.t.Current().RollbackWitnesses()...)
}

// needWitnesses asks for the RollbackWitnesses, if anything points to another history.
func (h *History) needWitnesses() Need {
	if h == nil || (len(h.otherEnds()) == 0 && !h.missingRivals()) {
		return Need{}
	}
	return h.NeedForRollback(false)
}

// lockRevisions is the revision up to which an archived cluster counts as empty. Each run of the archiver writes and deletes its
// lock, and the manifests do not say which keys were written.
const lockRevisions = 10

// IsEmptied reports whether the newest state is empty, or has only the locks of an archiver.
func (s *Rollback) IsEmptied() bool {
	hasLog := len(s.Own.Latest.History().t.facts.Logs) > 0
	hasOnlyLocks := hasLog && s.Own.Revision <= lockRevisions && s.Own.Latest.Keys.mayBeLocks()
	return s.Own.Revision == 1 || hasOnlyLocks
}

// supersededBy returns the backups that say that an operator has replaced the history: later ones, and those of its successor.
func (h *History) supersededBy(successor *History) (marked []*Backup) {
	last := h.Last()
	for _, b := range h.t.Backups {
		isLater := last.isOlder(b)
		namesIt := (b.History() == successor || isLater) && slices.ContainsFunc(b.Supersedes, h.Has)
		if namesIt || (isLater && slices.Contains(b.Supersedes, AllLosses)) {
			marked = append(marked, b)
		}
	}
	return marked
}
