package timeline

import (
	"maps"
	"math"
	"slices"
	"time"
)

// Pruning describes one prune of a history, after its rules have selected backups.
type Pruning struct {
	History  *History
	Only     string // if set, only the log of this lineage is pruned
	ToDelete map[*Backup]bool
	Now      time.Time
	// KeepLog is how long each moment must stay restorable. If it is 0, the log after the oldest kept backup stays.
	KeepLog time.Duration
	Windows Windows // only needed with KeepLog
	Prober
	// Witnesses returns those of some backups that the rules need to judge the clocks of the kept ones. It can be nil.
	Witnesses func(present, kept []*Backup) []*Backup
}

// Prober finds the facts that cost a download. Each answer is false in doubt.
type Prober interface {
	// IsIntact reports whether the data of a backup matches its manifest.
	IsIntact(b *Backup) bool
	// HaveSameKeys reports whether two backups have the same encryption and signing keys.
	HaveSameKeys(a, b *Backup) bool
	// HaveSameUsers reports whether no user or role has changed between two backups.
	HaveSameUsers(earlier, later *Backup) bool
	// WasWrittenBy reports whether the log agrees that the revision of a backup had been written at a time.
	WasWrittenBy(b *Backup, at time.Time) bool
	// Connects reports whether the log leads from one revision to another for a reader who trusts a base. If that base
	// has a valid signature, the log must have one, too.
	Connects(trusted *Backup, from, to int64) bool
}

// Reason says why a backup stays, even if no rule keeps it.
type Reason int

// The reasons.
const (
	NeededByLog    Reason = iota // within KeepLog
	LastBase                     // no later backup can be continued with the log
	HasKeysOfLog                 // no later backup has the encryption and signing keys of the log
	Evidence                     // without it, two histories would look like one, or a replaced one would look lost
	KeysVanished                 // see Vanishing
	DatesVanishing               // the Grace of a Vanishing begins with it
	NewestFiles                  // no later backup replaces its files
	FilesOfHost                  // no later backup of its host does
	LastOfHost                   // the Grace of FilesOfHost begins with it
	InDoubt                      // something that cannot be read may show that it has another history
	Emptied                      // see Wipe
	ShowsKeys                    // without it, the other backups would show another Wipe
	ShowsClock                   // see Pruning.Witnesses
	Drained                      // see History.DrainedAfter
	Accepted                     // the same for a cluster that is not a queue
	ShowsRollback                // see History.RollbackWitnesses
	BeforeFall                   // see Wipe
	BeforeDamage                 // see DestroyedValue
	DatesDamage                  // the Grace of BeforeDamage begins with it
)

// Plan says what a prune does.
type Plan struct {
	ToDelete map[*Backup]bool
	Kept     map[*Backup][]Reason
	Cuts     []Cut
}

// Cut selects the segments of a lineage that end before a revision.
type Cut struct {
	Lineage string
	Before  int64
}

// abandonedAfter is the time without a new object after which a log is no longer expected to continue.
const abandonedAfter = 48 * time.Hour

type planner struct {
	Pruning
	plan  *Plan
	since time.Time             // when KeepLog begins
	until map[*Backup]time.Time // when the reason of a kept backup ends, if that is known
}

func (p Pruning) newPlanner() *planner {
	plan := &Plan{ToDelete: maps.Clone(p.ToDelete), Kept: map[*Backup][]Reason{}}
	return &planner{Pruning: p, plan: plan, since: p.Now.Add(-p.KeepLog), until: map[*Backup]time.Time{}}
}

// stepsWithoutLog returns the steps of a plan whose backups keep no log. They come last, after the log was cut.
func stepsWithoutLog() []func(*planner) {
	return []func(*planner){
		(*planner).keepBeforeWipe, (*planner).keepBeforeDrain, (*planner).keepBeforeVanishedKeys, (*planner).keepBeforeDamage,
		(*planner).keepFiles, (*planner).keepBeforeRollback, (*planner).keepRollbackWitnesses,
	}
}

// Plan returns what is deleted: the backups that no rule keeps and nothing else needs, and the log that no kept backup needs.
//
// The order of the steps matters. The bases come first, because the logs are cut at the backups that stay so far. The backups
// that stay for their keys or their files come after the cuts: one of them may stay for months, and must not keep the log of all
// that time. The evidence comes last, see keepEvidence.
func (p Pruning) Plan() *Plan {
	n := p.newPlanner()
	n.keepDoubtful()
	if p.KeepLog > 0 {
		n.keepNewBases()
	} else {
		n.keepBaseOfRunningLog()
	}
	beginnings := n.keepBasesOfWindows()
	oldest := n.oldestKept(func(*Backup) bool { return true })
	for _, name := range p.History.logged() {
		switch first := beginnings[name]; {
		case !n.covers(name):
		case first > 0: // the lineage has a window within KeepLog
			n.plan.Cuts = append(n.plan.Cuts, Cut{name, n.keepBeforeGap(name, first)})
		default:
			n.plan.Cuts = append(n.plan.Cuts, Cut{name, n.cutLog(name, oldest)})
		}
	}
	for _, step := range stepsWithoutLog() {
		step(n)
	}
	n.keepEvidence((*planner).keepWitnesses, (*planner).keepAnswerAboutKeys)
	for i, cut := range n.plan.Cuts {
		n.plan.Cuts[i].Before = n.keepLastChange(cut)
	}
	return n.plan
}

// covers reports whether the log of a lineage is pruned.
func (p Pruning) covers(lineage string) bool {
	return p.History.Has(lineage) && (p.Only == "" || p.Only == lineage)
}

// keep keeps a backup, and names the reason even if a rule keeps it.
func (n *planner) keep(why Reason, b *Backup) {
	delete(n.plan.ToDelete, b)
	if !slices.Contains(n.plan.Kept[b], why) {
		n.plan.Kept[b] = append(n.plan.Kept[b], why)
	}
}

// keepFor keeps those of some backups that would be deleted.
func (n *planner) keepFor(why Reason, backups ...*Backup) {
	for _, b := range backups {
		if n.plan.ToDelete[b] {
			n.keep(why, b)
		}
	}
}

// keepWithExpiry is keepFor for a reason that ends at a time.
func (n *planner) keepWithExpiry(until time.Time, why Reason, b *Backup) {
	if n.plan.ToDelete[b] {
		n.keep(why, b)
		n.until[b] = until
	}
}

// keepDoubtful keeps the backups that an unreadable object may separate from the history, and those that would show this.
//
// Take the backups A, B and C of three lineages, where B cannot be read at the moment. A and C fit, so they seem to have one
// history. But B may contradict either of them, and A would then be the end of an earlier history. So A stays, and so does C,
// with which B will be compared. In the same way, a suspect stays while the end of its log cannot be read.
func (n *planner) keepDoubtful() {
	t := n.History.t
	var before *Backup // the last one with a valid manifest
	unread := false    // an unreadable one has followed it
	for _, b := range t.Backups {
		if !b.Known {
			unread = unread || b.causesDoubt()
			continue
		}
		isOtherLineage := before == nil || before.group != b.group
		mayShowContradiction := unread && isOtherLineage
		if b.group.doubtful || mayShowContradiction {
			n.keepFor(InDoubt, b)
		}
		before = b
		unread = false
	}
	for _, s := range t.suspects() {
		if s.log.Unread {
			n.keepFor(InDoubt, s.backup)
		}
	}
}

// keepNewBases keeps the bases within KeepLog that are in no window. Their log may be on its way.
func (n *planner) keepNewBases() {
	for _, b := range n.History.Backups {
		isNew := b.FromArchiver && b.isGood() && b.Completed.After(n.since)
		if isNew && !slices.ContainsFunc(n.Windows, func(w *Window) bool { return slices.Contains(w.Bases, b) }) {
			n.keepFor(NeededByLog, b)
		}
	}
}

// keepBaseOfRunningLog keeps the last base of a running archiver, unless a later backup of its lineage with the same encryption
// and signing keys stays. Whoever can decrypt the log, or trusts its signature, could not restore it from any other backup.
//
// If no later backup of its lineage stays at all, a recent base is kept even without a running log, which may be on its way.
func (n *planner) keepBaseOfRunningLog() {
	var later []*Backup
	for _, b := range slices.Backward(n.History.Backups) {
		if !b.isGood() {
			continue
		}
		if !b.FromArchiver {
			later = append(later, b)
			continue
		}
		recently := n.Now.Add(-abandonedAfter)
		later = slices.DeleteFunc(later, func(k *Backup) bool { return n.plan.ToDelete[k] || k.Lineage != b.Lineage })
		isRunning := slices.ContainsFunc(n.History.t.facts.Logs, func(log *Log) bool { return log.Touched.After(recently) })
		switch {
		case !n.plan.ToDelete[b]:
		case len(later) == 0 && (isRunning || b.Completed.After(recently)):
			n.keep(LastBase, b)
		case isRunning && !slices.ContainsFunc(later, func(k *Backup) bool { return n.HaveSameKeys(k, b) }):
			n.keep(HasKeysOfLog, b)
		}
		return
	}
}

// oldestKept returns the lowest revision of some kept backups of the history. It is 0 if there is none, or if an unusable
// manifest may hide an older one. A cut before 0 deletes nothing.
func (n *planner) oldestKept(counts func(*Backup) bool) (revision int64) {
	found := false
	for _, b := range n.History.t.Backups {
		switch {
		case b.Offline: // it stays unreadable, and would stop the cut for ever
		case !found && (!b.Known || b.Unread):
			return 0
		case b.History() != n.History, n.plan.ToDelete[b], !counts(b):
		case !found || b.Earliest < revision:
			revision = b.Earliest
			found = true
		}
	}
	return revision
}

// cutLog returns the revision before which a log without a window in KeepLog is deleted, and keeps a base for the rest. oldest is
// the revision of the oldest kept backup.
//
// A log that has not expired may have the newest state of the cluster, and is worthless without a backup of its own lineage. The
// rules do not know lineages, and may keep only backups of other ones. So the last backup that the log has reached stays if the
// lineage would otherwise have none, or if it is the newest one of the lineage.
func (n *planner) cutLog(lineage string, oldest int64) (before int64) {
	h := n.History
	last := h.t.logs[lineage].Last
	own := func(b *Backup) bool { return b.Lineage == lineage }
	if n.isExpired(lineage, oldest) {
		// All of the log goes. A cut is also stored as the record of pruning, and the revisions before it do not count as a gap.
		return max(last+1, n.oldestKept(own))
	}
	base := h.lastBase(lineage, last, false)
	hasKept := slices.ContainsFunc(h.Backups, func(b *Backup) bool { return own(b) && b.isGood() && n.stays(b) })
	if !hasKept || base == h.lastBase(lineage, math.MaxInt64, false) {
		n.keepFor(LastBase, base)
	}
	return n.oldestKept(own)
}

// isExpired reports whether nothing needs the log of a lineage: it is older than KeepLog and a later backup exists, or without
// that rule, it ends before the oldest kept backup.
func (n *planner) isExpired(lineage string, oldest int64) bool {
	t := n.History.t
	log := t.logs[lineage]
	latest := n.History.Latest(false)
	switch {
	case latest == nil, t.byName[lineage].doubtful, log.Unread: // it may end another history
		return false
	case n.KeepLog > 0:
		return log.Last < latest.Earliest && log.Touched.Unix() < n.since.Unix()
	}
	return log.Last < oldest
}

// isOld reports whether a backup was complete before KeepLog. The log must agree: a backup from a clock that is behind would make
// the newest part of the log look old.
func (n *planner) isOld(b *Backup) bool {
	return !b.Completed.After(n.since) && n.WasWrittenBy(b, n.since)
}

// keepBasesOfWindows keeps the bases that KeepLog needs. For each lineage with a window that is new enough, it returns the lowest
// revision with which such a window then begins.
func (n *planner) keepBasesOfWindows() map[string]int64 {
	first := make(map[string]int64)
	for _, w := range n.Windows {
		lineage := w.Bases[0].Lineage
		if !w.lastsUntil(n.since) || !n.covers(lineage) {
			continue
		}
		bases := n.basesOf(w)
		beginning := bases.beginning()
		if first[lineage] == 0 || beginning.Earliest < first[lineage] {
			first[lineage] = beginning.Earliest
		}
		n.keep(NeededByLog, beginning)
		bases.keepLaterBeginnings()
		bases.keepIrreplaceable(beginning)
	}
	return first
}

// keepBeforeGap keeps the log before a revision, and its base, if the kept windows begin with a backup that is not old. The gap
// before them may not exist: a base may be unreadable at the moment, or the listing may lack an object. It returns the new cut.
func (n *planner) keepBeforeGap(lineage string, first int64) int64 {
	var base *Backup // the newest old one, or else the first one
	for _, b := range n.History.Backups {
		if b.Lineage != lineage || !b.isGood() {
			continue
		}
		if base == nil || n.isOld(b) {
			base = b
		}
	}
	switch log := n.History.t.logs[lineage]; {
	case !n.isOld(base) && log.hasAny(1, first): // without an old backup, all of the log may be within KeepLog
		n.keep(NeededByLog, base)
		return 1 // no segment ends with the first revision
	case log.hasAny(base.Earliest, first): // if the gap is not real, the log leads from this base into KeepLog
		n.keep(NeededByLog, base)
		return base.Earliest
	}
	return first
}

// keepLastChange returns the revision before which a log is really cut: it also keeps the part with the last change of a backup
// that the rest of the log continues directly.
//
// A backup from before the cut can stay without its log, for example for its files. If the first part that remains happens to
// begin right after it, a restore still uses it as a base. But an ordinary backup may have been rolled back, see canBeginLog, and
// a restore can only find this by comparing its last change with the log. Without that part, the restore would succeed with a
// state that has never existed.
func (n *planner) keepLastChange(cut Cut) (before int64) {
	log := n.History.t.logs[cut.Lineage]
	before = cut.Before
	for _, b := range n.History.Bases(false) { // the part that stays for one backup may begin right after the next one
		isOrdinary := b.Lineage == cut.Lineage && !b.FromArchiver
		if isOrdinary && n.stays(b) && log.isCutRightAfter(b.Latest, before) {
			before = b.Latest
		}
	}
	return before
}

// windowBases decides which backups of a window can replace others, together with the log. The window itself only shows that
// the names of the segments continue each other.
type windowBases struct {
	*planner
	byRevision, byAge []*Backup
	last              int64 // the last revision of the window
	lastOwn           int   // index in byAge of the newest backup that an archiver has saved, else 0
}

func (n *planner) basesOf(w *Window) *windowBases {
	bases := &windowBases{planner: n, byRevision: w.Bases, last: w.Last}
	for _, b := range n.History.Backups {
		if !slices.Contains(w.Bases, b) {
			continue
		}
		if b.FromArchiver {
			bases.lastOwn = len(bases.byAge)
		}
		bases.byAge = append(bases.byAge, b)
	}
	return bases
}

// canBeginLog reports whether the log before a backup in byAge may be deleted one day. A base of the archiver always
// qualifies.
//
// An ordinary backup must pass two tests. It can belong to a history that was rolled back, but then the archiver has saved a later
// base, so it must follow the newest one. And it can have other encryption and signing keys than the log, so it must have those of
// that base.
func (w *windowBases) canBeginLog(i int) bool {
	return w.byAge[i].FromArchiver || (i >= w.lastOwn && w.HaveSameKeys(w.byAge[i], w.byAge[w.lastOwn]))
}

// beginning returns the newest old backup with which the log can begin, or else the first one.
//
// All of the window before that backup is deleted, so its data is checked first. The first base needs no check, because nothing
// of the window lies before it.
func (w *windowBases) beginning() *Backup {
	for i, b := range slices.Backward(w.byAge) {
		if !w.isOld(b) || !w.canBeginLog(i) {
			continue
		}
		if b == w.byRevision[0] || w.IsIntact(b) {
			return b
		}
	}
	return w.byRevision[0]
}

// keepLaterBeginnings keeps the first backup of each day within KeepLog with which the log can begin. Without them, the log would
// keep its present beginning, and grow forever. The newest base of the archiver is among them, because canBeginLog depends on it.
// If KeepLog is less than a day, the periods are as long as KeepLog, so that the log does not grow to a whole day.
func (w *windowBases) keepLaterBeginnings() {
	var last time.Time
	for i, b := range w.byAge {
		period := b.Completed.Truncate(min(w.KeepLog, 24*time.Hour))
		isKept := i == w.lastOwn || (period.After(last) && w.canBeginLog(i))
		if !isKept {
			continue
		}
		if !b.Created.After(w.Now.Add(HostSkew)) { // else no later backup would begin a day
			last = period
		}
		if b.Completed.After(w.since) {
			w.keep(NeededByLog, b)
		}
	}
}

// keepIrreplaceable keeps the backups after the beginning that no earlier kept backup and the log can replace.
//
// The names of the segments promise that the log leads past a backup, but a segment may be damaged, unsigned, or not linked to
// the one before it. The backup is then the only way to the revisions after it. So the log is checked up to the first change
// after each backup to delete. Only the backups since the last break count as substitutes. A kept base of the archiver is treated
// like a break, because a restore starts from it, and needs no log before it. So is a Required backup, which has something that
// the earlier backups and the log lack.
func (w *windowBases) keepIrreplaceable(beginning *Backup) {
	// The archiver writes the log, so its newest base shows whether a restore can require a signature of the log. An ordinary
	// backup comes from another job, which may sign differently. The oldest one is only used if the window has no such base.
	trusted := w.byAge[w.lastOwn]

	// The log is known to lead from the substitutes to checkedUpTo, so each part is checked once. The check starts at the Earliest
	// revision of a base, because the base may lack every change after that. It passes a backup to delete at its Latest revision,
	// because that backup may have every change up to there.
	substitutes := []*Backup{beginning}
	checkedUpTo := beginning.Earliest
	for _, b := range w.byRevision[slices.Index(w.byRevision, beginning)+1:] {
		beginsAnew := b.FromArchiver || b.Required
		if w.plan.ToDelete[b] {
			isPassed := !b.Required && w.Connects(trusted, checkedUpTo, min(b.Latest+1, w.last))
			if isPassed {
				checkedUpTo = max(checkedUpTo, b.Latest)
			}
			if isPassed && w.hasSubstitute(substitutes, b) {
				continue
			}
			w.keep(NeededByLog, b)
			beginsAnew = beginsAnew || !isPassed
		}
		if beginsAnew {
			substitutes = nil
			checkedUpTo = b.Earliest
		}
		substitutes = append(substitutes, b)
	}
}

// hasSubstitute reports whether a restore still works without b, and gives the same users. It would take the newest kept backup
// with the same encryption and signing keys, so only that one is judged: an older one that fits would not be used.
func (w *windowBases) hasSubstitute(kept []*Backup, b *Backup) bool {
	for _, k := range slices.Backward(kept) {
		if !w.HaveSameKeys(k, b) {
			continue
		}
		if b.FromArchiver && !k.FromArchiver { // an ordinary backup may have been rolled back, see canBeginLog
			return false
		}
		return w.HaveSameUsers(k, b) && w.IsIntact(k)
	}
	return false
}

// keepBeforeRollback keeps the last backup before a rollback that the log has not seen. The lineage then continues from the end
// of its log, so this backup does not end a history, although no later one has its data.
func (n *planner) keepBeforeRollback() {
	good := slices.DeleteFunc(slices.Clone(n.History.t.Backups), func(b *Backup) bool { return !b.isGood() })
	for i := 1; i < len(good); i++ {
		before, after := good[i-1], good[i]
		beginsOtherHistory := after.History() != n.History && after.History().Backups[0] == after
		hasLowerRevision := after.Latest < before.Earliest
		isSameGroup := before.group == after.group
		areJoined := isSameGroup && before.Lineage != after.Lineage
		switch {
		case beginsOtherHistory && hasLowerRevision:
			// The backup after the rollback needs no protection, because a prune deletes only backups of its own history.
			n.keepFor(Evidence, before)
		case areJoined && before.wentBackTo(after):
			// A later writer has joined both sides. Only this pair still shows the rollback, so both backups stay.
			n.keepFor(Evidence, before, after)
		case isSameGroup && n.mayHideRollback(before, after):
			// An unreadable backup between the two may form such a pair with either of them.
			n.keepFor(InDoubt, before, after)
		}
	}
}

// mayHideRollback reports whether lineages were joined between two backups, and one between them is unreadable.
func (n *planner) mayHideRollback(last, next *Backup) bool {
	if last.Lineage == next.Lineage && slices.Equal(last.Joined, next.Joined) {
		return false
	}
	all := n.History.t.Backups
	return slices.ContainsFunc(all[slices.Index(all, last)+1:slices.Index(all, next)], (*Backup).causesDoubt)
}

func (n *planner) stays(b *Backup) bool { return !n.plan.ToDelete[b] }
