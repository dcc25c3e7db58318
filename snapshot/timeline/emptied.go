package timeline

import (
	"cmp"
	"slices"
)

// Census counts the keys of a backup, and says whether the cluster was emptied.
type Census struct {
	Keys int64 `json:"keys"` // live keys without a lease
	Step int64 `json:"step"` // one in this many keys was counted; 1 means that keys is exact
	// Oldest32 and Oldest64 are the create revisions of the 32nd and the 64th of the counted keys, the oldest first.
	Oldest32 int64 `json:"oldest32,omitempty"`
	Oldest64 int64 `json:"oldest64,omitempty"`
	// Judged means that the writer has decided whether the cluster is emptied. Otherwise readers compare the earlier backups.
	Judged bool `json:"judged,omitempty"`
	// EmptiedAfter is the name of the last backup before the cluster was emptied, as long as the keys are not back.
	EmptiedAfter string `json:"emptiedAfter,omitempty"`
	EmptiedIn    string `json:"emptiedIn,omitempty"`  // the cluster of that backup, if it is an earlier one
	KeysBefore   int64  `json:"keysBefore,omitempty"` // of that backup
	// Compared are the earlier clusters that the writer has taken into account.
	Compared []string `json:"compared,omitempty"`
	// Accepted means that the writer could not read, and that the operator has given up the lost keys of any cluster.
	Accepted bool `json:"accepted,omitempty"`
	// Queue means that the operator has disabled the alert for an emptied cluster.
	Queue bool `json:"queue,omitempty"`
	// DrainedAfter is the name of the backup before the queue was last emptied.
	DrainedAfter string `json:"drainedAfter,omitempty"`
}

// SetOldest records the age of the counted keys from the create revisions of the oldest ones, which are in order.
func (c *Census) SetOldest(created []int64) {
	if len(created) >= oldestKeys/2 {
		c.Oldest32 = created[oldestKeys/2-1]
	}
	if len(created) >= oldestKeys {
		c.Oldest64 = created[oldestKeys-1]
	}
}

// keepsOldestOf reports whether the backup is known to have half of the oldest counted keys of an earlier one in its history.
func (c *Census) keepsOldestOf(before *Census) bool {
	return 0 < c.Oldest32 && c.Oldest32 <= before.Oldest64
}

// hasMostOf reports whether the backup has at least half of a number of keys.
func (c *Census) hasMostOf(keys int64) bool { return 2*c.Keys >= keys }

// Emptying says that a cluster has lost most of its oldest keys, and of all keys, between two backups, and that no later backup has
// half as many keys again. It compares numbers, not names: a deployment may replace all keys, and keys that were put back have
// new revisions. It ends only in this way, or when an operator accepts it, and never with time.
//
// A restore does not end it either. It begins another history, with the same cluster ID or a new one, and the backups of all these
// histories count as one series.
//
// A writer that can read passes it on in the Census, so that readers need only the newest backup, and pruning cannot change it.
type Emptying struct {
	After               string // the name of the backup before it
	Cluster, ClusterNow string // the clusters of that backup and of the newest one
	KeysBefore, KeysNow int64
	// Last is the newest good backup with most of the keys. That is After, unless it is damaged or deleted. It can be nil.
	Last *Backup
	// First is the backup after it. It is nil if a writer has passed the Emptying on.
	First *Backup
}

// IsInherited reports whether the keys were last seen in an earlier cluster.
func (e *Emptying) IsInherited() bool { return e.Cluster != e.ClusterNow }

// Needs reports whether a backup is the last one with the keys. Both can be nil.
func (e *Emptying) Needs(b *Backup) bool {
	isKnown := e != nil && b != nil
	return isKnown && e.Last == b
}

// leastSamples is the number of counted keys that must be gone before an estimate proves anything.
const leastSamples = 16

// losesMostIn reports whether the next backup has less than half as many keys as b.
func (b *Backup) losesMostIn(next *Backup) bool {
	before, after := b.Keys.Census, next.Keys.Census
	// Each counted key stands for Step keys. Exact counts have a Step of 1, and need no margin.
	isBeyondChance := before.Keys-after.Keys > leastSamples*(max(before.Step, after.Step)-1)
	return isBeyondChance && !after.hasMostOf(before.Keys)
}

const (
	// handful is the number of keys that somebody may have written for a test. Their loss is at most a Vanishing.
	handful = 5
	// oldestKeys is the number of keys that count as the oldest. A fingerprint has at most as many entries.
	oldestKeys = 64
)

// losesOldestIn reports whether b has more than a handful of keys, and the next backup lacks most of the oldest ones.
//
// An entry of a fingerprint stands for all keys of one transaction, and transient keys take up entries, too. So the entries can
// understate a loss. But if very few keys are left at all, most of the oldest ones cannot be among them.
func (b *Backup) losesOldestIn(next *Backup) bool {
	before, after := b.Keys.Census, next.Keys.Census
	switch {
	case before.Keys <= handful:
		return false
	case after.Step == 1 && !after.hasMostOf(min(before.Keys, oldestKeys)):
		return true
	case !b.Keys.hasLasting(): // deleted keys fill the fingerprint until they are compacted
		return !after.keepsOldestOf(before)
	}
	return 2*b.Keys.countLastingIn(next.Keys) < b.Keys.countLastingIn(b.Keys)
}

// isEmptiedSince reports whether a backup has lost most keys of the last of the earlier ones, and most of the oldest keys, too.
//
// Another history may also have few keys because an older backup was restored. If it begins with a Setback, that is its alert.
func (b *Backup) isEmptiedSince(earlier []*Backup) bool {
	if len(earlier) == 0 {
		return false
	}
	last := earlier[len(earlier)-1]
	switch {
	case !last.losesMostIn(b):
		return false
	case last.History() == b.History():
		return last.losesOldestIn(b)
	}
	isSetback := last.Cluster == b.Cluster && b.Latest < last.Earliest
	return !isSetback && !slices.ContainsFunc(earlier, b.looksRestoredFrom)
}

// looksRestoredFrom reports whether a backup has the revision and the keys of one of an earlier history. The marks of two clusters
// cannot be compared, so only the create revisions count. Each installation of Kubernetes has nearly the same ones, but unlike a
// restored cluster, it has written all its revisions to its own raft log.
func (b *Backup) looksRestoredFrom(old *Backup) bool {
	isNewKubernetes := b.Keys.Kubernetes && int64(b.RaftIndex) >= b.Earliest
	hasItsSize := b.Latest >= old.Earliest && b.Keys.Census.hasMostOf(old.Keys.Census.Keys)
	return hasItsSize && !isNewKubernetes && old.Keys.withoutNames().lastsIn(b.Keys)
}

// counted returns the good backups that have a Census: those of each earlier history of the cluster, and then those of this one.
// Within a history, they are in the order of their revisions, which no clock affects. The caller must not change the result.
// h can be nil.
func (h *History) counted() []*Backup {
	if h == nil {
		return nil
	}
	return h.withCensus
}

// findCounted prepares the answer of counted for each history.
func (t *Timeline) findCounted() {
	var all []*Backup
	for _, h := range slices.Backward(t.Histories) {
		own := slices.DeleteFunc(h.withKeys(), func(b *Backup) bool { return b.Keys.Census == nil })
		slices.SortStableFunc(own, func(a, b *Backup) int { return cmp.Compare(a.Earliest, b.Earliest) })
		all = append(all, own...)
		h.withCensus = slices.Clip(all)
	}
}

// countedInSuccession is counted for all clusters of the succession, one after the other. h can be nil.
func (h *History) countedInSuccession() (all []*Backup) {
	for _, each := range slices.Concat(h.succession().Earlier, []*History{h}, h.succession().Later) {
		all = append(all, each.counted()...)
	}
	return all
}

// LastJudgement returns the newest Census whose writer has judged it, or nil. h can be nil.
func (h *History) LastJudgement() *Census {
	for _, b := range slices.Backward(h.counted()) {
		if b.Keys.Census.Judged {
			return b.Keys.Census
		}
	}
	return nil
}

// Compared returns the earlier clusters that the answer of Emptying takes into account, sorted. h can be nil.
func (h *History) Compared() (clusters []string) {
	if last := h.LastJudgement(); last != nil {
		clusters = slices.Clone(last.Compared)
	}
	for _, earlier := range h.succession().Earlier {
		clusters = append(clusters, earlier.last.Cluster)
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// NeedsSuccession reports whether other clusters can change the answer of Emptying while this one is in use. They cannot if a
// writer has compared it with those that it claims to continue, and has found its keys. h can be nil.
func (h *History) NeedsSuccession(claims []Claim) bool {
	if len(h.counted()) == 0 {
		return false
	}
	last := h.LastJudgement()
	if last == nil || h.Emptying() != nil {
		return true
	}
	return slices.ContainsFunc(claims, func(c Claim) bool { return !slices.Contains(last.Compared, c.ClusterID) })
}

// Emptying returns nil unless the cluster, or the last one of its succession, is emptied now. h can be nil.
func (h *History) Emptying() *Emptying { return h.succession().findEmptying(h.countedInSuccession()) }

// passedOn returns the Emptying that the writer of a backup has recorded, or nil. It is void if the earlier cluster has turned out
// to have a place of its own.
func (s SuccessionFacts) passedOn(b *Backup) *Emptying {
	c := b.Keys.Census
	if c.EmptiedAfter == "" || slices.Contains(s.Others, c.EmptiedIn) {
		return nil
	}
	return &Emptying{After: c.EmptiedAfter, Cluster: cmp.Or(c.EmptiedIn, b.Cluster), KeysBefore: c.KeysBefore}
}

// ends reports whether a backup has most of the keys again, is that of a queue, or has the word of a writer who knew of the loss.
func (b *Backup) ends(e *Emptying) bool {
	c := b.Keys.Census
	wasKnown := e.Cluster == b.Cluster || c.Accepted || slices.Contains(c.Compared, e.Cluster)
	return c.hasMostOf(e.KeysBefore) || c.Queue || (c.Judged && wasKnown)
}

// followKeys goes through some counted backups, oldest first, and returns the Emptying that has not ended with the last one, or nil.
// It also returns the newest drain of a queue, see lastDrain.
//
// The record of a writer counts more than a comparison of neighbors, because the writer has seen backups that may be pruned now.
// While one Emptying lasts, no second one begins, so the alert keeps naming the backup from before the first loss.
func (s SuccessionFacts) followKeys(counted []*Backup) (found *Emptying, drain Emptying) {
	for i, b := range counted {
		if found == nil && b.isEmptiedSince(counted[:i]) {
			last := counted[i-1]
			found = &Emptying{After: last.Name, Cluster: last.Cluster, KeysBefore: last.Keys.Census.Keys, First: b}
		}
		switch c := b.Keys.Census; {
		case c.knowsEarlier():
			drain = Emptying{After: c.DrainedAfter}
		case c.Queue && found != nil:
			drain = *found
		}
		if recorded := s.passedOn(b); recorded != nil {
			found = recorded
		} else if found != nil && b.ends(found) {
			found = nil
		}
	}
	return found, drain
}

// findEmptying returns the Emptying of followKeys with all its fields, or nil.
func (s SuccessionFacts) findEmptying(counted []*Backup) *Emptying {
	found, _ := s.followKeys(counted)
	if found == nil {
		return nil
	}
	for _, b := range counted {
		found.KeysNow = b.Keys.Census.Keys
		found.ClusterNow = b.Cluster
		if b.Keys.Census.hasMostOf(found.KeysBefore) {
			found.Last = b
		}
	}
	return found
}

// IsInDoubt reports whether a backup that was needed could not be read.
func (t *Timeline) IsInDoubt() bool {
	return t.facts.Succession.InDoubt || slices.ContainsFunc(t.Backups, (*Backup).causesDoubt)
}

// NeedForEmptying asks for the backups since the last judged one, and for the last one before an Emptying. Without a judged one,
// it begins with the oldest backup. As long as enough of the oldest keys last, it asks for none in between. h can be nil.
func (h *History) NeedForEmptying() Need {
	latest := h.Latest(false)
	if latest == nil || latest.Keys == nil || len(h.t.facts.Listed) == 0 {
		return Need{}
	}
	return h.needSinceJudged(latest).or(func() Need {
		e := h.Emptying()
		switch {
		case e == nil:
			return Need{}
		case e.First != nil && e.First.History() != e.Last.History(): // it may have been restored from any older backup
			return h.t.NeedAll()
		case e.Last != nil && e.Last.Name == e.After:
			return Need{}
		case slices.Contains(h.t.Unread(h.t.facts.Listed...), e.After):
			return Need{Backups: []string{e.After}}
		}
		return h.t.NeedAll() // the backup before the Emptying is damaged or deleted, so any other one may be Last
	})
}

// needSinceJudged asks for the backups after the last judged one, or else after the oldest one, unless the latest backup shows that
// no Emptying lies between them.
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
		return h.t.needOlder()
	}
	return Need{}
}

// staysFullUntil reports whether the cluster was not emptied in b, and cannot have been emptied between it and a later backup.
// Keys that last from the one to the other are among the oldest of each backup in between. If they fill half of a fingerprint,
// none of these backups can have lost most of its oldest keys.
func (b *Backup) staysFullUntil(later *Backup) bool {
	if b.Keys == nil {
		return false
	}
	isEmptied := b.Keys.Census != nil && b.Keys.Census.EmptiedAfter != ""
	if later.Keys.Census == nil { // its writer does not count keys, so reading its other backups would show nothing
		return !isEmptied && b.Keys.lastsIn(later.Keys)
	}
	return !isEmptied && 2*b.Keys.countLastingIn(later.Keys) >= oldestKeys
}

// keepBeforeEmptying keeps the last backup with the keys of an emptied cluster, in whichever history it is.
func (n *planner) keepBeforeEmptying() {
	e := n.History.t.Current().Emptying()
	switch {
	case e == nil:
	case e.Needs(n.History.Latest(false)): // a later history lacks the keys, and no rule says so
		n.keep(Emptied, e.Last)
	default:
		n.spare(Emptied, e.Last)
	}
}

// keepAnswerAboutKeys keeps the backups without which the remaining ones would show another Emptying. If the writers cannot read,
// readers compare neighbors, and a deletion makes new neighbors. A cluster that has shrunk slowly would then look emptied, and so
// would one whose operator has accepted the loss.
func (n *planner) keepAnswerAboutKeys() {
	current := n.History.t.Current()
	succession, counted := current.succession(), current.countedInSuccession()
	present := succession.findEmptying(counted)
	emptyingWith := func(extra *Backup) *Emptying {
		return succession.findEmptying(slices.DeleteFunc(slices.Clone(counted), func(b *Backup) bool { return n.plan.Doomed[b] && b != extra }))
	}
	for !emptyingWith(nil).equals(present) {
		doomed := slices.DeleteFunc(slices.Clone(counted), n.stays)
		slices.Reverse(doomed)
		enough := slices.IndexFunc(doomed, func(b *Backup) bool { return emptyingWith(b).equals(present) })
		// If no single backup is enough, the newest one stays, and the search is repeated. Keeping all of them is always enough.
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
