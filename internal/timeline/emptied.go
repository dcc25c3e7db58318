package timeline

import (
	"cmp"
	"slices"
)

// Census counts the keys of a backup, and says whether the cluster was emptied.
type Census struct {
	Keys int64 `json:"keys"` // live keys without a lease
	Step int64 `json:"step"` // one in this many keys was counted; 1 means that keys is exact
	// Judged means that the writer has decided whether the cluster is emptied. Otherwise readers compare the earlier backups.
	Judged bool `json:"judged,omitempty"`
	// EmptiedAfter is the name of the last backup before the cluster was emptied, as long as the keys are not back.
	EmptiedAfter string `json:"emptiedAfter,omitempty"`
	KeysBefore   int64  `json:"keysBefore,omitempty"` // of that backup
}

// hasMostOf reports whether the backup has at least half of a number of keys.
func (c *Census) hasMostOf(keys int64) bool { return 2*c.Keys >= keys }

// Emptying says that a cluster has lost its oldest keys and most of the others between two backups, and that no later backup has
// half as many keys again. It compares numbers, not names: a deployment may replace all keys, and keys that were put back have
// new revisions. It ends only in this way, or when an operator accepts it, and never with time.
//
// A writer that can read passes it on in the Census, so that readers need only the newest backup, and pruning cannot change it.
type Emptying struct {
	After               string // the name of the backup before it
	KeysBefore, KeysNow int64
	// Last is the newest good backup with most of the keys. That is After, unless it is damaged or deleted. It can be nil.
	Last *Backup
	// First is the backup after it. It is nil if a writer has passed the Emptying on.
	First *Backup
}

// leastSamples is the number of counted keys that must be gone before an estimate proves anything.
const leastSamples = 16

// isEmptiedIn reports whether the next backup has none of the oldest keys of b, and less than half as many keys. If all of the
// oldest keys are transient, the numbers decide alone.
func (b *Backup) isEmptiedIn(next *Backup) bool {
	before, after := b.Keys.Census, next.Keys.Census
	isBeyondChance := before.Keys-after.Keys > leastSamples*(max(before.Step, after.Step)-1)
	return isBeyondChance && !after.hasMostOf(before.Keys) && !b.Keys.lastsIn(next.Keys)
}

// counted returns the good backups that have a Census, in the order of their revisions, which no clock affects. h can be nil.
func (h *History) counted() []*Backup {
	all := slices.DeleteFunc(h.withKeys(), func(b *Backup) bool { return b.Keys.Census == nil })
	slices.SortStableFunc(all, func(a, b *Backup) int { return cmp.Compare(a.Earliest, b.Earliest) })
	return all
}

// Emptying returns nil unless the cluster is emptied now. h can be nil.
func (h *History) Emptying() *Emptying { return findEmptying(h.counted()) }

func findEmptying(counted []*Backup) (found *Emptying) {
	for i, b := range counted {
		switch c := b.Keys.Census; {
		case c.Judged && c.EmptiedAfter != "":
			found = &Emptying{After: c.EmptiedAfter, KeysBefore: c.KeysBefore}
		case c.Judged, found != nil && c.hasMostOf(found.KeysBefore):
			found = nil
		case found != nil, i == 0:
		case counted[i-1].isEmptiedIn(b):
			found = &Emptying{After: counted[i-1].Name, KeysBefore: counted[i-1].Keys.Census.Keys, First: b}
		}
	}
	if found == nil {
		return nil
	}
	for _, b := range counted {
		found.KeysNow = b.Keys.Census.Keys
		if b.Keys.Census.hasMostOf(found.KeysBefore) {
			found.Last = b
		}
	}
	return found
}

// IsInDoubt reports whether a backup that was needed could not be read.
func (t *Timeline) IsInDoubt() bool { return slices.ContainsFunc(t.Backups, (*Backup).causesDoubt) }

// NeedForEmptying asks for the backups since the last judged one, and for the last one before an Emptying. Without a judged one,
// it begins with the oldest backup. As long as the oldest keys last, it asks for none in between. h can be nil.
func (h *History) NeedForEmptying() Need {
	latest := h.Latest(false)
	if latest == nil || latest.Keys == nil || len(h.t.facts.Listed) == 0 {
		return Need{}
	}
	return h.needSinceJudged(latest).or(func() Need {
		e := h.Emptying()
		switch {
		case e == nil, e.Last != nil && e.Last.Name == e.After:
			return Need{}
		case slices.Contains(h.t.Unread(h.t.facts.Listed...), e.After):
			return Need{Backups: []string{e.After}}
		}
		return h.t.NeedAll()
	})
}

func (h *History) needSinceJudged(latest *Backup) Need {
	oldest := h.t.facts.Listed[0]
	since := h.t.backupsByName()[oldest]
	for _, b := range h.counted() {
		if b.Keys.Census.Judged {
			since = b
		}
	}
	switch {
	case since == nil:
		return Need{Backups: []string{oldest}}
	case since == latest:
		return Need{}
	case since.History() == h && since.staysFullUntil(latest):
		return Need{}
	case slices.ContainsFunc(h.t.Unread(h.t.facts.Listed...), func(name string) bool { return name > since.Name }):
		return h.t.NeedOlder()
	}
	return Need{}
}

// staysFullUntil reports whether the cluster was not emptied in b, and cannot have been emptied between it and a later backup.
func (b *Backup) staysFullUntil(later *Backup) bool {
	if b.Keys == nil {
		return false
	}
	isEmptied := b.Keys.Census != nil && b.Keys.Census.EmptiedAfter != ""
	return !isEmptied && b.Keys.lastsIn(later.Keys)
}

// keepBeforeEmptying keeps the last backup with the keys of an emptied cluster. An earlier history raises no alert, and needs none.
func (n *planner) keepBeforeEmptying() {
	if e := n.History.Emptying(); e != nil && n.History == n.History.t.Current() {
		n.spare(Emptied, e.Last)
	}
}

// keepAnswerAboutKeys keeps the backups without which the remaining ones would show another Emptying. If the writers cannot read,
// readers compare neighbors, and a deletion makes new neighbors. A cluster that has shrunk slowly would then look emptied, and so
// would one whose operator has accepted the loss.
func (n *planner) keepAnswerAboutKeys() {
	if n.History != n.History.t.Current() {
		return
	}
	counted := n.History.counted()
	present := findEmptying(counted)
	emptyingWith := func(extra *Backup) *Emptying {
		return findEmptying(slices.DeleteFunc(slices.Clone(counted), func(b *Backup) bool { return n.plan.Doomed[b] && b != extra }))
	}
	for !emptyingWith(nil).equals(present) {
		doomed := slices.DeleteFunc(slices.Clone(counted), n.stays)
		slices.Reverse(doomed)
		enough := slices.IndexFunc(doomed, func(b *Backup) bool { return emptyingWith(b).equals(present) })
		n.spare(ShowsKeys, doomed[max(0, enough)])
	}
}

// equals reports whether two answers raise the same alert. Both can be nil.
func (e *Emptying) equals(other *Emptying) bool {
	if e == nil || other == nil {
		return e == other
	}
	return e.After == other.After
}
