package timeline

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Timeline is the meaning of some Facts.
//
// Only a contradiction separates histories. A lineage therefore belongs to the history of the backup that follows its last
// one, unless it contradicts a part of that history.
type Timeline struct {
	Backups   []*Backup  // oldest first
	Histories []*History // the current one first: it has the last backup with quorum

	facts  Facts
	groups []*lineageGroup // by their last backup with quorum, the newest first
	byName map[string]*lineageGroup
	logs   map[string]*Log // by lineage
}

// History is a series of backups without a contradiction.
type History struct {
	Backups []*Backup // oldest first

	t            *Timeline
	last         *Backup
	withKeyStats []*Backup // see counted
}

// lineageGroup is a lineage and all lineages that are joined with it. Its backups are proven to have one history.
type lineageGroup struct {
	last      *Backup // the last one with quorum, else the last one
	next      *Backup // with whose history it was compared; nil if there is none
	apart     []mention
	conflicts []conflict
	history   *History
	// doubtful means that an unreadable backup lies between the group and the end of its history. It may contradict both.
	doubtful bool
}

// mention is the newest backup of a lineage that calls another lineage apart.
type mention struct {
	lineage string
	by      *Backup
}

// conflict is a contradiction between two lineages, with the backups that show it.
type conflict struct {
	older, newer *Backup
	recorded     bool // by the manifest of newer
}

// other returns the group on the other side.
func (c conflict) other(own *lineageGroup) *lineageGroup {
	if c.older.group == own {
		return c.newer.group
	}
	return c.older.group
}

// New finds the histories. The backups then belong to the result.
func New(facts Facts) *Timeline {
	t := newLineages(facts)
	t.findRecordedConflicts()
	t.findConflictsOfNeighbors()
	t.findConflictsWithLogs()
	t.joinLineages()
	t.findCounted()
	return t
}

// Lineages returns the names of the lineages with quorum, the newest first. Joined ones have the name of the newest.
func Lineages(backups []*Backup) (names []string) {
	for _, l := range newLineages(Facts{Backups: backups}).groups {
		if l.last.Quorum && l.last.Lineage != "" {
			names = append(names, l.last.Lineage)
		}
	}
	return names
}

// newLineages returns a timeline without histories.
func newLineages(facts Facts) *Timeline {
	t := &Timeline{Backups: slices.Clone(facts.Backups), facts: facts, byName: map[string]*lineageGroup{}, logs: map[string]*Log{}}
	slices.SortStableFunc(t.Backups, func(a, b *Backup) int {
		return cmp.Or(a.Order.Compare(b.Order), a.Created.Compare(b.Created))
	})
	for _, quorum := range []bool{true, false} { // a backup without quorum may come from a member that has left its cluster
		for _, b := range slices.Backward(t.Backups) {
			if b.Known && b.Quorum == quorum {
				t.addToLineage(b)
			}
		}
	}
	if len(facts.Logs) == 0 {
		return t
	}
	for name := range t.byName {
		if log := t.LogOf(name); log != nil {
			t.logs[name] = log
		}
	}
	return t
}

// LogOf returns the log of a lineage, or nil.
func (t *Timeline) LogOf(lineage string) *Log {
	tag := Tag(lineage)
	if i := slices.IndexFunc(t.facts.Logs, func(log *Log) bool { return log.Tag == tag }); i >= 0 {
		return t.facts.Logs[i]
	}
	return nil
}

// addToLineage must be called for newer backups first, because their word counts.
func (t *Timeline) addToLineage(b *Backup) {
	l := t.byName[b.Lineage]
	if l == nil {
		l = &lineageGroup{last: b}
		t.groups = append(t.groups, l)
	}
	b.group = l
	if b.Lineage != "" { // backups without a lineage are not proven to belong together
		t.byName[b.Lineage] = l
	}
	for _, name := range b.Apart {
		if !l.isApartFrom(name) {
			l.apart = append(l.apart, mention{name, b})
		}
	}
	for _, name := range b.Joined {
		if t.byName[name] == nil && !l.isApartFrom(name) {
			t.byName[name] = l
		}
	}
}

func (l *lineageGroup) isApartFrom(name string) bool {
	return slices.ContainsFunc(l.apart, func(m mention) bool { return m.lineage == name })
}

func (c conflict) add() {
	c.older.group.conflicts = append(c.older.group.conflicts, c)
	c.newer.group.conflicts = append(c.newer.group.conflicts, c)
}

// findRecordedConflicts adds the contradictions that writers have found.
func (t *Timeline) findRecordedConflicts() {
	for _, l := range t.groups {
		for _, m := range l.apart {
			if other := t.byName[m.lineage]; other != nil && other != l {
				conflict{other.last, m.by, true}.add()
			}
		}
	}
}

// maxNeighbors limits the comparisons of a backup with those whose order is uncertain.
const maxNeighbors = 32

// findConflictsOfNeighbors compares each backup with the next ones, up to one with quorum that is certainly newer.
//
// The next backup alone is not enough. If several hosts save within a few minutes, none of their backups is certainly newer, so a
// rollback between them only shows against a later one.
func (t *Timeline) findConflictsOfNeighbors() {
	for i, b := range t.Backups {
		if !b.Known {
			continue
		}
		compared := 0
		for _, next := range t.Backups[i+1:] {
			eitherHasQuorum := b.Quorum || next.Quorum
			if !next.Known || !eitherHasQuorum {
				continue
			}
			if next.group != b.group && contradict(b, next) {
				conflict{b, next, false}.add()
			}
			if next.Quorum {
				compared++
			}
			isCertainlyNewer := next.Quorum && b.precedes(next)
			if isCertainlyNewer || compared == maxNeighbors {
				break
			}
		}
	}
}

// contradict reports whether two backups cannot have one history. They can be in any order.
func contradict(a, b *Backup) bool {
	switch {
	case a.wentBackTo(b), b.wentBackTo(a):
		return true
	case RaftLogIsShorter(a, b), RaftLogIsShorter(b, a):
		return true
	}
	return CompareKeys(a, b, false).Difference != NoDifference
}

// wentBackTo reports whether the revision or the raft index has decreased. A member without quorum may just be behind.
func (b *Backup) wentBackTo(next *Backup) bool {
	if !next.Quorum || !b.precedes(next) {
		return false
	}
	hasLowerIndex := 0 < next.RaftIndex && next.RaftIndex < b.RaftIndex
	return next.isBelow(b.Earliest) || hasLowerIndex
}

// isBelow reports whether the cluster had certainly not reached a revision when the backup was complete.
func (b *Backup) isBelow(revision int64) bool {
	return b.Quorum && 0 < b.Reached && b.Reached < revision
}

// RaftLogIsShorter reports whether a backup has reached a higher revision than another one with fewer raft entries than one
// history needs. One entry creates at most one revision, so the index minus the revision never decreases; a restore begins a
// new raft log. This also holds for a busy member: its file has the index of the entry that created its last revision, or a later one.
func RaftLogIsShorter(before, after *Backup) bool {
	if before.RaftIndex == 0 || after.RaftIndex == 0 || after.Earliest <= before.Earliest {
		return false
	}
	return int64(after.RaftIndex)-after.Earliest < int64(before.RaftIndex)-before.Earliest
}

// findConflictsWithLogs adds the backups that were saved after a log had reached a higher revision.
//
// Backups alone can miss a rollback. Take a backup at revision 100, a log up to 900, a rollback, and a backup at 500: the two
// backups fit. But the second one may also have been taken while the log passed 500, by a writer that could not prove its
// lineage. Only the times tell these cases apart, and they come from two clocks. So a pause of more than LogSkew counts by
// itself, and a shorter one only if the store has received the objects in the same order. That order cannot decide alone, because
// a copy or a spool changes it.
func (t *Timeline) findConflictsWithLogs() {
	for _, s := range t.suspects() {
		if s.log.End == nil || !s.backup.isBelow(s.log.End.Revision) {
			continue
		}
		pause := s.pause()
		isConfirmed := pause > 0 && !s.log.Stored.After(s.backup.Arrived)
		if pause > LogSkew || isConfirmed {
			conflict{s.group.last, s.backup, false}.add()
		}
	}
}

// suspect is a backup that may follow a rollback: it comes after a backup of another lineage, and has a lower revision than the
// log of that lineage. The revision has only decreased if that log had ended before the backup, see findConflictsWithLogs.
type suspect struct {
	backup *Backup
	log    *Log
	group  *lineageGroup // which has the log
}

// pause returns the time between the end of the log and the backup.
func (s suspect) pause() time.Duration { return s.backup.clipped(s.backup.Created).Sub(s.log.End.At) }

// suspects returns the suspects of each log, oldest first. A backup is no longer a suspect once a writer has decided the question,
// by joining the two lineages or by calling them apart.
func (t *Timeline) suspects() (all []suspect) {
	for _, name := range t.logged() {
		log := t.logs[name]
		own := t.byName[name]
		passed := false // the first backup of the lineage
		for _, b := range t.Backups {
			passed = passed || b.Lineage == name
			isUnrelated := b.Known && b.group != own && !b.group.isApartFrom(name)
			if passed && isUnrelated && b.isBelow(log.Last) {
				all = append(all, suspect{b, log, own})
			}
		}
	}
	return all
}

// logged returns the known lineages that have a log, sorted.
func (t *Timeline) logged() []string { return slices.Sorted(maps.Keys(t.logs)) }

// joinLineages finds the history of each lineage.
//
// It goes from the newest lineage to the oldest. Each joins the history of the backup with quorum that follows its last one,
// unless it contradicts any lineage that this history has so far. It is never offered to another history: after a rollback and
// a second one, the first and the third history may fit each other, but nothing shows that one continues the other.
func (t *Timeline) joinLineages() {
	beforeUnread := t.findNextBackups()
	for i, l := range t.groups {
		// Except for the newest one, only a lineage without quorum can lack a next backup. It is compared with the current history.
		if l.next == nil && i > 0 {
			l.next = t.groups[0].last
		}
		if l.next != nil && l.conflictWith(l.next.group.history) == nil {
			l.history = l.next.group.history
			l.doubtful = beforeUnread[l] || l.next.group.doubtful
			continue
		}
		l.history = &History{t: t, last: l.last}
		t.Histories = append(t.Histories, l.history)
	}
	for _, b := range t.Backups {
		if h := b.History(); h != nil {
			h.Backups = append(h.Backups, b)
		}
	}
}

// findNextBackups sets the next backup of each lineage. It returns the lineages that an unreadable backup separates from it.
func (t *Timeline) findNextBackups() map[*lineageGroup]bool {
	var next *Backup // with quorum
	beforeUnread := map[*lineageGroup]bool{}
	unread := false
	for _, b := range slices.Backward(t.Backups) {
		if !b.Known {
			unread = unread || b.causesDoubt()
			continue
		}
		if l := b.group; l.last == b {
			l.next = next
			beforeUnread[l] = unread
		}
		if b.Quorum {
			next = b
			unread = false
		}
	}
	return beforeUnread
}

// conflictWith returns a contradiction between a lineage and a history, a recorded one if there is any, or nil. New adds
// the recorded ones first.
func (l *lineageGroup) conflictWith(h *History) *conflict {
	if i := slices.IndexFunc(l.conflicts, func(c conflict) bool { return c.other(l).history == h }); i >= 0 {
		return &l.conflicts[i]
	}
	return nil
}

// History returns the history of a backup, or nil if its manifest is unusable. b can be nil.
func (b *Backup) History() *History {
	if b == nil || b.group == nil {
		return nil
	}
	return b.group.history
}

// Current returns the history of the last backup with quorum. It is nil if no manifest is usable.
func (t *Timeline) Current() *History {
	if len(t.Histories) == 0 {
		return nil
	}
	return t.Histories[0]
}

// HistoryOf returns the history that a lineage belongs to, or nil if the lineage is unknown.
func (t *Timeline) HistoryOf(lineage string) *History {
	if l := t.byName[lineage]; l != nil {
		return l.history
	}
	return nil
}

// Has reports whether a lineage belongs to the history. h can be nil.
func (h *History) Has(lineage string) bool { return h != nil && h.t.HistoryOf(lineage) == h }

// callsApart reports whether a backup of the history calls a lineage apart. It needs no backup of that lineage.
func (h *History) callsApart(tag string) bool {
	return slices.ContainsFunc(h.apart(), func(name string) bool { return Tag(name) == tag })
}

// apart returns the lineages that the backups of the history call apart.
func (h *History) apart() (names []string) {
	for _, l := range h.t.groups {
		for _, m := range l.apart {
			if l.history == h && !slices.Contains(names, m.lineage) {
				names = append(names, m.lineage)
			}
		}
	}
	return names
}
