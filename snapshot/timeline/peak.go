package timeline

import "slices"

// NeedForPeak asks for the backups that may have the highest revision of the cluster. The newest ones must have been read.
//
// The revision only grows in one history, so the newest backups are enough if their writers have found one history back to the
// oldest backup. Otherwise any backup may have the peak: samples would miss a restore with a bump that was undone later.
func (t *Timeline) NeedForPeak() Need {
	listed := t.facts.Listed
	if len(listed) == 0 {
		return Need{}
	}
	if oldest := t.Unread(listed[0]); len(oldest) > 0 {
		return Need{Backups: oldest}
	}
	isDoubtful := func(b *Backup) bool {
		return !b.Known || !b.isGood() || len(b.Apart) > 0 || !b.Order.Equal(b.Created)
	}
	since := t.UndisputedSince()
	isUndisputed := since != "" && since <= listed[0]
	isJoined := len(t.groups) == 1 && len(t.facts.Logs) == 0 // the log of a joined lineage needs a base of its own
	hasOneHistory := t.IsProven() || isJoined || isUndisputed
	if hasOneHistory && !slices.ContainsFunc(t.Backups, isDoubtful) {
		return Need{}
	}
	return t.NeedAll()
}
