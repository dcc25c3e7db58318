package timeline

import "slices"

// Without proof, each backup has a lineage of its own, and only the comparison of all neighbors shows that there is one history.
// Each writer compares the newest ones anyway, and passes the result on in Backup.UndisputedSince. A prune therefore need not
// read the backups between the newest ones and those that it deletes.

// UndisputedSince returns the name of the oldest backup from which on all were compared with their neighbors without a
// contradiction, here or by their writers. It returns "" if anything that was read casts doubt on that.
func (t *Timeline) UndisputedSince() (since string) {
	isDoubtful := func(b *Backup) bool {
		if !b.Known || b.Unread {
			return true
		}
		isContradicted := len(b.Apart) > 0 || len(b.group.conflicts) > 0
		showsWrongClock := !b.Order.Equal(b.Created) // the names then do not show which backups are neighbors
		return isContradicted || showsWrongClock
	}
	if len(t.facts.Logs) > 0 || slices.ContainsFunc(t.Backups, isDoubtful) { // a log can contradict any backup
		return ""
	}
	read := t.backupsByName()
	passedOn := ""
	for _, name := range slices.Backward(t.facts.Listed) {
		if read[name] == nil {
			break
		}
		since = name
		if passedOn == "" { // a later writer has seen more
			passedOn = read[name].UndisputedSince
		}
	}
	if passedOn == "" {
		return since
	}
	return min(since, passedOn)
}

// NeedToDelete asks for what decides whether some backups of unproven lineages may be deleted. If they are undisputed, these
// are the two good backups on each side of them, which Plan compares. Otherwise it is everything.
func (t *Timeline) NeedToDelete(toDelete []string) Need {
	since := t.UndisputedSince()
	if since == "" || slices.ContainsFunc(toDelete, func(name string) bool { return name < since }) {
		return t.NeedAll()
	}
	read := t.backupsByName()
	listed := t.facts.Listed
	names := slices.Clone(toDelete)
	for _, name := range toDelete {
		at := slices.Index(listed, name)
		for _, step := range []int{-1, 1} {
			for i, good := at+step, 0; 0 <= i && i < len(listed) && good < 2; i += step {
				b := read[listed[i]]
				if b == nil {
					names = append(names, listed[i])
				}
				// A backup counts as good until it has been read. If it is not, the next call goes further.
				if b == nil || (b.isGood() && b.Keys != nil) {
					good++
				}
			}
		}
	}
	return Need{Backups: t.Unread(names...)}
}

func (t *Timeline) backupsByName() map[string]*Backup {
	read := make(map[string]*Backup, len(t.Backups))
	for _, b := range t.Backups {
		read[b.Name] = b
	}
	return read
}
