package timeline

import "slices"

// NeedForDeletion asks for what decides whether an operator loses a history, a window or the last backup with the keys of the
// cluster by deleting some backups. These and the newest good one must have been read.
//
// In the usual repository, that is their neighbors. If anything that was read points to another history or to a wrong clock, it
// is everything.
func (t *Timeline) NeedForDeletion(toDelete []*Backup) Need {
	h := t.Current()
	isToDelete := make(map[*Backup]bool, len(toDelete))
	names := make([]string, len(toDelete))
	for i, b := range toDelete {
		isToDelete[b], names[i] = true, b.Name
	}
	if len(t.Backups) >= len(t.facts.Listed) || t.needsAllForDeletion(isToDelete) {
		return t.NeedAll()
	}
	if !t.IsProven() {
		return t.NeedToDelete(names).or(h.NeedForWipe).or(h.needWitnesses)
	}
	return t.needCompared(isToDelete).or(h.NeedForWipe).or(h.needWitnesses)
}

// needsAllForDeletion reports whether the neighbors of some backups, by their names, do not show what their deletion changes.
func (t *Timeline) needsAllForDeletion(toDelete map[*Backup]bool) bool {
	h := t.Current()
	if judged := h.LastJudgement(); h == nil || (judged != nil && !judged.knowsEarlier()) { // an older backup may record a drain
		return true
	}
	return slices.ContainsFunc(t.Backups, func(b *Backup) bool {
		if !b.Order.Equal(b.Created) {
			return true
		}
		repeats := func(other *Backup) bool { return !toDelete[other] && other.repeatsFindingsOf(b) }
		hasFindings := len(b.Apart)+len(b.Joined) > 0
		return toDelete[b] && (b.History() != h || (hasFindings && !slices.ContainsFunc(h.Backups, repeats)))
	})
}

// repeatsFindingsOf reports whether a backup says the same about other lineages as another one.
func (b *Backup) repeatsFindingsOf(other *Backup) bool {
	return b.Lineage == other.Lineage && slices.Equal(b.Apart, other.Apart) && slices.Equal(b.Joined, other.Joined)
}

// needCompared asks for the backups with which findConflictsOfNeighbors compares the ones to delete.
//
// After a backup, the comparisons end with a good one that is certainly newer. Before it, one such step is not enough: hosts that
// save at the same time precede none of each other, so all of them are compared with the next backup.
func (t *Timeline) needCompared(toDelete map[*Backup]bool) (n Need) {
	read := t.backupsByName()
	listed := t.facts.Listed
	// search walks from a backup until it has made some steps to one that stays, and is certainly older or newer.
	search := func(at, direction, steps int) {
		from := read[listed[at]]
		for i := at + direction; steps > 0 && 0 <= i && i < len(listed); i += direction {
			switch b := read[listed[i]]; {
			case b == nil: // it counts as a step until it has been read
				n.Backups = append(n.Backups, listed[i])
				steps--
			case toDelete[b]: // its own search goes further
				return
			case b.isGood() && (b.precedes(from) || from.precedes(b)):
				from = b
				steps--
			}
		}
	}
	for at, name := range listed {
		if toDelete[read[name]] {
			search(at, -1, 2)
			search(at, 1, 1)
		}
	}
	return n
}
