package timeline

import (
	"cmp"
	"slices"
)

// KeyStats counts the keys of a backup, and says whether the cluster was emptied.
type KeyStats struct {
	Keys int64 `json:"keys"` // live keys without a lease
	Step int64 `json:"step"` // one in this many keys was counted; 1 means that keys is exact
	// Oldest32 and Oldest64 are the create revisions of the 32nd and the 64th of the counted keys, the oldest first.
	Oldest32 int64 `json:"oldest32,omitempty"`
	Oldest64 int64 `json:"oldest64,omitempty"`
	// Sketch has 4 bits of a hash for each of up to 64 counted keys. It shows how many keys two backups have in common.
	Sketch string `json:"sketch,omitempty"`
	// Objects means that most keys are Kubernetes objects.
	Objects bool `json:"objects,omitempty"`
	// Judged means that the writer has decided whether the cluster is emptied. Otherwise readers compare the earlier backups.
	Judged bool `json:"judged,omitempty"`
	// EmptiedAfter is the name of the last backup before the cluster was emptied, as long as the keys are not back.
	EmptiedAfter string `json:"emptiedAfter,omitempty"`
	EmptiedIn    string `json:"emptiedIn,omitempty"`  // the cluster of that backup, if it is an earlier one
	KeysBefore   int64  `json:"keysBefore,omitempty"` // of that backup
	// Losses are that loss of keys and the later ones, as long as their keys are not back.
	Losses []LostKeys `json:"losses,omitempty"`
	// Compared are the earlier clusters that the writer has taken into account.
	Compared []string `json:"compared,omitempty"`
	// Accepted means that the writer could not read, and that the operator has given up the lost keys of any cluster.
	Accepted bool `json:"accepted,omitempty"`
	// Queue means that the operator has disabled the alert for an emptied cluster.
	Queue bool `json:"queue,omitempty"`
	// DrainedAfter is the name of the backup before the queue was last emptied, or before the last loss that --supersede all has accepted.
	DrainedAfter string `json:"drainedAfter,omitempty"`
}

// LostKeys describes the last backup before a Wipe.
type LostKeys struct {
	After      string `json:"after"`            // the name of the last backup before the loss
	Cluster    string `json:"clusterID"`        // of that backup
	KeysBefore int64  `json:"keys"`             // of that backup
	Sketch     string `json:"sketch,omitempty"` // of that backup
	// Lineage is that of the backup, if the keys were lost because the revision went back.
	Lineage string `json:"lineage,omitempty"`
	// Fuller is the name of an earlier backup, if the number of keys has fallen by a tenth or more in each one since.
	Fuller       string `json:"fuller,omitempty"`
	KeysOfFuller int64  `json:"keysOfFuller,omitempty"`
}

// SetOldest records the age of the counted keys from the create revisions of the oldest ones, which are in order.
func (c *KeyStats) SetOldest(created []int64) {
	if len(created) >= oldestKeys/2 {
		c.Oldest32 = created[oldestKeys/2-1]
	}
	if len(created) >= oldestKeys {
		c.Oldest64 = created[oldestKeys-1]
	}
}

// keepsOldestOf reports whether the backup is known to have half of the oldest counted keys of an earlier one in its history.
func (c *KeyStats) keepsOldestOf(before *KeyStats) bool {
	return 0 < c.Oldest32 && c.Oldest32 <= before.Oldest64
}

// hasMostOf reports whether the backup has at least half of a number of keys.
func (c *KeyStats) hasMostOf(keys int64) bool { return 2*c.Keys >= keys }

// Wipe says that a cluster has lost most of its oldest keys between two backups, and also three quarters of all keys, or of its
// Kubernetes objects. Other clusters may replace all their keys in a deployment, so only their number counts. Between two
// histories, half of the keys are enough, or else a reinstallation would pass.
//
// It ends when half of the same keys are back, with a restore of a backup from before it, or when an operator accepts it. Time and
// other keys never end it. Without a sketch on both sides, or for a handful of keys, half as many keys do.
//
// Any other restore begins another history, with the same cluster ID or a new one, and the backups of all these histories count as
// one series.
//
// A writer that can read passes it on in the KeyStats, so that readers need only the newest backup, and pruning cannot change it.
type Wipe struct {
	LostKeys
	ClusterNow string // the cluster of the newest backup
	KeysNow    int64
	// Last is the newest good backup with most of the keys. That is After, unless it is damaged or deleted. It can be nil.
	Last *Backup
	// BeforeFall is the backup that Fuller names, if it is good. It never replaces Last: after a burst of keys, it is only older.
	BeforeFall *Backup
	// First is the backup after Last. It is nil if a writer has passed the Wipe on.
	First *Backup
}

// Wipes are those that have not ended, oldest first. One that lasts must not hide the next.
type Wipes []*Wipe

// Need reports whether a backup is the last one with the keys of any of them, or the one before their fall.
func (all Wipes) Need(b *Backup) bool {
	return b != nil && slices.ContainsFunc(all, func(e *Wipe) bool { return e.Last == b || e.BeforeFall == b })
}

// with adds a new one. To keep a backup for each would stop retention in a cluster that is emptied daily, so it replaces those of a
// similar or smaller size, except the first.
func (all Wipes) with(next *Wipe) Wipes {
	return append(slices.DeleteFunc(slices.Clone(all), func(e *Wipe) bool { return e != all[0] && next.replaces(e) }), next)
}

func (e *Wipe) replaces(earlier *Wipe) bool { return 2*e.KeysBefore >= earlier.KeysBefore }

func (all Wipes) has(after string) bool {
	return slices.ContainsFunc(all, func(e *Wipe) bool { return e.After == after })
}

// IsInherited reports whether the keys were last seen in an earlier cluster.
func (e *Wipe) IsInherited() bool { return e.Cluster != e.ClusterNow }

// IsRestoredIn reports whether the history of another cluster has taken over the lost keys. A cluster that has replaced this one
// before Last was saved has run beside it, and has other writes. Last must be set, and h can be nil.
func (e *Wipe) IsRestoredIn(h *History, s Succession) bool {
	isLater := func(c Claim) bool { return c.ClusterID == e.ClusterNow && c.Since.After(e.Last.Created) }
	return slices.ContainsFunc(h.counted(), func(b *Backup) bool {
		return slices.ContainsFunc(s.find(b.Cluster).Claims, isLater) && b.hasKeysOf(e.Last)
	})
}

// leastSamples is the number of counted keys that must be gone before an estimate proves anything.
const leastSamples = 16

// losesMostIn reports whether the next backup has less than half as many keys as b.
func (b *Backup) losesMostIn(next *Backup) bool {
	before, after := b.Keys.KeyStats, next.Keys.KeyStats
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
	before, after := b.Keys.KeyStats, next.Keys.KeyStats
	switch {
	case before.Keys <= handful, b.Keys.getLeasesIn(next.Keys):
		return false
	case after.Step == 1 && !after.hasMostOf(min(before.Keys, oldestKeys)):
		return true
	case !b.Keys.hasLasting(): // deleted keys fill the fingerprint until they are compacted
		return !after.keepsOldestOf(before)
	}
	return 2*b.Keys.countLastingIn(next.Keys) < b.Keys.countLastingIn(b.Keys)
}

// wipeSince returns a Wipe if a backup has lost most keys of the last of the earlier ones, else nil.
//
// Another history may also lack the keys because an older backup was restored. If it begins with a Rollback, the Wipe has the
// same cause, and carries its alert to a new cluster ID.
func (b *Backup) wipeSince(earlier []*Backup) *Wipe {
	if len(earlier) == 0 {
		return nil
	}
	last := earlier[len(earlier)-1]
	before, after := last.Keys.KeyStats, b.Keys.KeyStats
	usesSketch := after.canCompare(before) && before.Keys > handful
	losesObjects := usesSketch && before.Objects && before.Keys > leastSamples*before.Step && after.lacksKeysOf(before)
	if !losesObjects && !last.losesMostIn(b) {
		return nil
	}
	e := &Wipe{After: last.Name, Cluster: last.Cluster, KeysBefore: before.Keys, Sketch: before.Sketch, First: b}
	var isLost bool
	switch {
	case last.History() == b.History():
		isNearlyEmpty := 4*after.Keys < before.Keys && before.Keys-after.Keys > handful
		isLost = (losesObjects || isNearlyEmpty) && last.losesOldestIn(b)
	case last.Cluster == b.Cluster && (b.Latest < last.Earliest || last.History().Has(b.Overtaken)):
		isLost, e.Lineage = usesSketch, last.Lineage
	case usesSketch:
		isLost = b.Latest < last.Earliest || !slices.ContainsFunc(earlier, b.isRestoredFrom)
	default:
		isLost = !slices.ContainsFunc(earlier, b.looksRestoredFrom)
	}
	if !isLost {
		return nil
	}
	if fuller := beforeFall(earlier); fuller != last {
		e.Fuller, e.KeysOfFuller = fuller.Name, fuller.Keys.KeyStats.Keys
	}
	return e
}

// beforeFall returns the backup after which each of the later ones has lost a tenth of the keys. That may be the last one.
func beforeFall(all []*Backup) *Backup {
	i := len(all) - 1
	for ; i > 0; i-- {
		before, after := all[i-1], all[i]
		h := after.History()
		hasFallen := 10*after.Keys.KeyStats.Keys <= 9*before.Keys.KeyStats.Keys
		if !hasFallen || before.History() != h || len(h.t.unreadBetween(before.Name, after.Name)) > 0 {
			break
		}
	}
	return all[i]
}

// WipeAfter compares two snapshots of one history that are in no Timeline. It returns nil unless both are counted, and b lacks
// the keys of the earlier one. wasLost means that a snapshot between them has lacked these keys. Only the latest Vanishing keeps an
// earlier one, so half of the keys are enough. hasVanished means that there is no Wipe, but the oldest keys are gone.
func (b *Backup) WipeAfter(last *Backup, wasLost bool) (_ *Wipe, hasVanished bool) {
	if !b.isCounted() || !last.isCounted() {
		return nil, false
	}
	before := last.Keys.KeyStats
	e := &Wipe{KeysBefore: before.Keys, Sketch: before.Sketch, KeysNow: b.Keys.KeyStats.Keys}
	if b.wipeSince([]*Backup{last}) != nil || last.shrinksIn(b) || (wasLost && !b.ends(e, nil)) {
		return e, false
	}
	return nil, last.losesKeysIn(b) || (last.losesOldestIn(b) && b.Keys.KeyStats.lacksKeysOf(before))
}

// MayBeWipedAt reports whether a running cluster with so many keys, of any kind, can show a Wipe since its newest backup.
func (b *Backup) MayBeWipedAt(keys int64) bool {
	return b.isCounted() && !b.Keys.KeyStats.Queue && !b.History().WasQueue("") && 2*keys < b.Keys.KeyStats.Keys
}

// WipeIn returns the Wipe that a save of the running cluster would find after this backup, or nil. live must be counted, and is
// made without values, so its sketch cannot show which objects were created again. Their create revisions do: older is the
// number of its keys that the backup can have.
func (b *Backup) WipeIn(live *Keys, older int64) *Wipe {
	keys, stats := *live, *live.KeyStats
	keys.KeyStats, stats.Sketch = &stats, ""
	if b.Keys.KeyStats.Objects {
		stats.Keys = older
	}
	e := (&Backup{Keys: &keys}).wipeSince([]*Backup{{Name: b.Name, Cluster: b.Cluster, Keys: b.Keys}})
	if e != nil {
		e.Last, e.First, e.ClusterNow, e.KeysNow = b, nil, b.Cluster, live.KeyStats.Keys
	}
	return e
}

func (b *Backup) isCounted() bool { return b.Keys != nil && b.Keys.KeyStats != nil }

// isRestoredFrom reports whether a backup has the keys of an older one, and revisions that its own raft log has not created.
func (b *Backup) isRestoredFrom(old *Backup) bool {
	return int64(b.RaftIndex) < b.Earliest && b.hasKeysOf(old)
}

// hasKeysOf compares two counted backups of different histories. If their sketches cannot tell, the create revisions decide.
func (b *Backup) hasKeysOf(old *Backup) bool {
	before, after := old.Keys.KeyStats, b.Keys.KeyStats
	mayHaveThem := after.hasMostOf(before.Keys) && !after.lacksKeysOf(before)
	return after.hasKeysOf(before) || (mayHaveThem && old.Keys.withoutNames().lastsIn(b.Keys))
}

// looksRestoredFrom is isRestoredFrom for backups without a sketch, or with a handful of keys. The marks of two clusters
// cannot be compared, so only the create revisions count. Each installation of Kubernetes has nearly the same ones, but unlike a
// restored cluster, it has written all its revisions to its own raft log.
func (b *Backup) looksRestoredFrom(old *Backup) bool {
	isNewKubernetes := b.Keys.Kubernetes && int64(b.RaftIndex) >= b.Earliest
	hasItsSize := b.Latest >= old.Earliest && b.Keys.KeyStats.hasMostOf(old.Keys.KeyStats.Keys)
	return hasItsSize && !isNewKubernetes && old.Keys.withoutNames().lastsIn(b.Keys)
}

// counted returns the good backups that have KeyStats: those of each earlier history of the cluster, and then those of this one.
// Within a history, they are in the order of their revisions, which no clock affects. The caller must not change the result.
// h can be nil.
func (h *History) counted() []*Backup {
	if h == nil {
		return nil
	}
	return h.withKeyStats
}

// findCounted prepares the answer of counted for each history.
func (t *Timeline) findCounted() {
	var all []*Backup
	for _, h := range slices.Backward(t.Histories) {
		own := slices.DeleteFunc(h.withKeys(), func(b *Backup) bool { return b.Keys.KeyStats == nil })
		slices.SortStableFunc(own, func(a, b *Backup) int { return cmp.Compare(a.Earliest, b.Earliest) })
		all = append(all, own...)
		h.withKeyStats = slices.Clip(all)
	}
}

// countedInSuccession is counted for all clusters of the succession, one after the other. h can be nil.
func (h *History) countedInSuccession() (all []*Backup) {
	for _, each := range slices.Concat(h.succession().Earlier, []*History{h}, h.succession().Later) {
		all = append(all, each.counted()...)
	}
	return all
}

// LastJudgement returns the newest KeyStats whose writer has judged it, or nil. h can be nil.
func (h *History) LastJudgement() *KeyStats {
	for _, b := range slices.Backward(h.counted()) {
		if b.Keys.KeyStats.Judged {
			return b.Keys.KeyStats
		}
	}
	return nil
}

// Compared returns the earlier clusters that the answer of Wipe takes into account, sorted. h can be nil.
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

// NeedsSuccession reports whether other clusters can change the answer of Wipe while this one is in use. They cannot if a
// writer has compared it with those that it claims to continue, and has found its keys. h can be nil.
func (h *History) NeedsSuccession(claims []Claim) bool {
	if len(h.counted()) == 0 {
		return false
	}
	last := h.LastJudgement()
	if last == nil || len(h.Wipes()) > 0 {
		return true
	}
	return slices.ContainsFunc(claims, func(c Claim) bool { return !slices.Contains(last.Compared, c.ClusterID) })
}

// Wipes returns those that last in the cluster, or in the last one of its succession. h can be nil.
func (h *History) Wipes() Wipes { return h.succession().findWipes(h.countedInSuccession()) }

// Wipe returns the first of Wipes, or nil. h can be nil.
func (h *History) Wipe() *Wipe { return append(h.Wipes(), nil)[0] }

// Record stores the Wipes that a writer passes on. The fields beside Losses repeat the first one: they are
// documented JSON, and etcdkit reads them, too.
func (c *KeyStats) Record(all Wipes) {
	for _, e := range all {
		c.Losses = append(c.Losses, e.LostKeys)
	}
	if len(all) == 0 {
		return
	}
	c.EmptiedAfter, c.KeysBefore = all[0].After, all[0].KeysBefore
	if all[0].IsInherited() {
		c.EmptiedIn = all[0].Cluster
	}
}

// passedOn returns the Wipes that the writer of a backup has recorded. One is void if the earlier cluster has turned out
// to have a place of its own.
func (s SuccessionFacts) passedOn(b *Backup) (all Wipes) {
	c := b.Keys.KeyStats
	recorded := c.Losses
	if len(recorded) == 0 && c.EmptiedAfter != "" {
		recorded = []LostKeys{{After: c.EmptiedAfter, Cluster: cmp.Or(c.EmptiedIn, b.Cluster), KeysBefore: c.KeysBefore}}
	}
	for _, lost := range recorded {
		if !slices.Contains(s.Others, lost.Cluster) {
			all = append(all, &Wipe{LostKeys: lost})
		}
	}
	return all
}

// ends reports whether a backup has the keys again, or the word of an operator or of a writer who knew of the loss.
func (b *Backup) ends(e *Wipe, earlier []*Backup) bool {
	c, before := b.Keys.KeyStats, &KeyStats{Keys: e.KeysBefore, Sketch: e.Sketch}
	wasKnown := e.Cluster == b.Cluster || c.Accepted || slices.Contains(c.Compared, e.Cluster)
	switch {
	case c.Queue, c.Judged && wasKnown, b.History().EndsWith(e, b.Supersedes):
		return true
	case !c.canCompare(before) || before.Keys <= handful:
		return c.hasMostOf(before.Keys)
	}
	return c.hasKeysOf(before) || b.restoresBefore(e, earlier)
}

// EndsWith reports whether a Wipe was caused by a Rollback of the history of one of some lineages.
func (h *History) EndsWith(e *Wipe, lineages []string) bool {
	return e.Lineage != "" && slices.ContainsFunc(lineages, func(name string) bool {
		return name == e.Lineage || h.t.HistoryOf(name).Has(e.Lineage)
	})
}

// restoresBefore reports whether a backup begins a history with the keys of one from before a Wipe. A backup whose keys the
// emptied cluster had, too, proves nothing.
func (b *Backup) restoresBefore(e *Wipe, earlier []*Backup) bool {
	if len(earlier) == 0 || e.First == b {
		return false
	}
	last := earlier[len(earlier)-1]
	return last.History() != b.History() && slices.ContainsFunc(earlier, func(old *Backup) bool {
		return old.Name <= e.After && b.isRestoredFrom(old) && !last.hasKeysOf(old)
	})
}

// followKeys goes through some counted backups, oldest first, and returns the Wipes that have not ended with the last one.
// It also returns the newest drain, see lastDrain.
//
// The record of a writer counts more than a comparison of neighbors, because the writer has seen backups that may be pruned now.
func (s SuccessionFacts) followKeys(counted []*Backup) (open Wipes, drain Wipe) {
	for i, b := range counted {
		c := b.Keys.KeyStats
		found := b.wipeSince(counted[:i])
		if found != nil && (len(open) == 0 || c.Sketch != "") {
			open = open.with(found)
		}
		switch drained := open.Drained(); {
		case c.knowsEarlier():
			drain = Wipe{After: c.DrainedAfter}
		case drained != nil && (c.Queue || slices.Contains(b.Supersedes, AllLosses)):
			drain = *drained
		}
		recorded := s.passedOn(b)
		if len(recorded) > 0 && c.Sketch == "" { // its writer follows only one
			open = nil
		}
		open = append(recorded, slices.DeleteFunc(open, func(e *Wipe) bool { return recorded.has(e.After) || b.ends(e, counted[:i]) })...)
	}
	return open, drain
}

// findWipes returns the Wipes of followKeys with all their fields.
func (s SuccessionFacts) findWipes(counted []*Backup) Wipes {
	open, _ := s.followKeys(counted)
	for _, e := range open {
		for _, b := range counted {
			e.KeysNow, e.ClusterNow = b.Keys.KeyStats.Keys, b.Cluster
			mayReplace := (e.Last == nil || e.Last.Name != e.After) && (b.Name < e.After || e.Sketch == "")
			if b.Name == e.After || (mayReplace && b.Keys.KeyStats.hasMostOf(e.KeysBefore)) {
				e.Last = b
			}
			if b.Name == e.Fuller {
				e.BeforeFall = b
			}
		}
	}
	return open
}

// IsInDoubt reports whether a backup that was needed could not be read.
func (t *Timeline) IsInDoubt() bool {
	return t.facts.Succession.InDoubt || slices.ContainsFunc(t.Backups, (*Backup).causesDoubt)
}

// MayHideLoss reports whether a backup that cannot be read may show a loss that the others do not. h can be nil.
func (h *History) MayHideLoss(unread *Backup) bool {
	isJudgedSince := slices.ContainsFunc(h.counted(), func(b *Backup) bool { return b.Keys.KeyStats.Judged && b.Name > unread.Name })
	return !isJudgedSince || h.missingRivals()
}

// NeedForWipe asks for the backups since the last judged one, and for the last one before a Wipe. Without a judged one,
// it begins with the oldest backup. As long as enough of the oldest keys last, it asks for none in between. h can be nil.
func (h *History) NeedForWipe() Need {
	latest := h.Latest(false)
	if latest == nil || latest.Keys == nil || len(h.t.facts.Listed) == 0 {
		return Need{}
	}
	n := h.needSinceJudged(latest)
	if !n.IsEmpty() {
		return n
	}
	for _, e := range h.Wipes() {
		n = n.or(func() Need { return h.needBefore(e) }).or(func() Need { return h.needFuller(e) })
	}
	return n
}

// needFuller asks for the backup before a fall, and for the one before that, unless a writer has recorded where the fall began.
func (h *History) needFuller(e *Wipe) Need {
	listed := h.t.facts.Listed
	i := slices.Index(listed, cmp.Or(e.Fuller, e.After))
	switch {
	case i < 0:
		return Need{}
	case e.First == nil:
		return Need{Backups: h.t.Unread(listed[i])}
	}
	return Need{Backups: h.t.Unread(listed[max(0, i-1)])}
}

// needBefore asks for the last backup before a Wipe, and for those from which the cluster may have been restored.
func (h *History) needBefore(e *Wipe) Need {
	isJudged := func(b *Backup) bool { return b.Keys != nil && b.Keys.KeyStats != nil && b.Keys.KeyStats.Judged }
	switch {
	case len(h.t.Histories) > 1 && (e.First != nil || !slices.ContainsFunc(h.Backups, isJudged)):
		return h.t.NeedAll()
	case e.Last != nil && e.Last.Name == e.After:
		return Need{}
	case slices.Contains(h.t.Unread(h.t.facts.Listed...), e.After):
		return Need{Backups: []string{e.After}}
	}
	return h.t.NeedAll() // the backup before the Wipe is damaged or deleted, so any other one may be Last
}

// needSinceJudged asks for the backups after the last judged one, or else after the oldest one, unless the latest backup shows that
// no Wipe lies between them.
func (h *History) needSinceJudged(latest *Backup) Need {
	oldest := h.t.facts.Listed[0]
	since := h.t.backupsByName()[oldest]
	for _, b := range h.counted() {
		if b.Keys.KeyStats.Judged {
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
	isEmptied := b.Keys.KeyStats != nil && b.Keys.KeyStats.EmptiedAfter != ""
	if later.Keys.KeyStats == nil { // its writer does not count keys, so reading its other backups would show nothing
		return !isEmptied && b.Keys.lastsIn(later.Keys)
	}
	return !isEmptied && 2*b.Keys.countLastingIn(later.Keys) >= oldestKeys
}

// keepBeforeWipe keeps the last backup with the keys of each Wipe, in whichever history it is.
func (n *planner) keepBeforeWipe() {
	for _, e := range n.History.t.Current().Wipes() {
		if e.Last != nil && e.Last == n.History.Latest(false) { // a later history lacks the keys, and no rule says so
			n.keep(Emptied, e.Last)
		} else {
			n.keepFor(Emptied, e.Last)
		}
		n.keepFor(BeforeFall, e.BeforeFall)
	}
}

// keepAnswerAboutKeys keeps the backups without which the remaining ones would show another Wipe. If the writers cannot read,
// readers compare neighbors, and a deletion makes new neighbors. A cluster that has shrunk slowly would then look emptied, and so
// would one whose operator has accepted the loss.
func (n *planner) keepAnswerAboutKeys() {
	current := n.History.t.Current()
	succession, counted := current.succession(), current.countedInSuccession()
	present, drain := succession.followKeys(counted)
	isSameWith := func(extra *Backup) bool {
		open, d := succession.followKeys(slices.DeleteFunc(slices.Clone(counted), func(b *Backup) bool { return n.plan.ToDelete[b] && b != extra }))
		return d.After == drain.After && slices.EqualFunc(open, present, func(a, b *Wipe) bool { return a.After == b.After })
	}
	for !isSameWith(nil) {
		toDelete := slices.DeleteFunc(slices.Clone(counted), n.stays)
		slices.Reverse(toDelete)
		enough := slices.IndexFunc(toDelete, isSameWith)
		// If no single backup is enough, the newest one stays, and the search is repeated. Keeping all of them is always enough.
		n.keepFor(ShowsKeys, toDelete[max(0, enough)])
	}
}
