package timeline

import (
	"cmp"
	"slices"
	"time"
)

// Window is a span of revisions and time without a gap. It begins with a backup, because the log alone cannot be restored.
type Window struct {
	Lineage string
	Span
	From, To time.Time
	Bases    []*Backup // the lowest revision first
	Bytes    int64     // the size of the bases and of the log
	// Logged is the end of its last whole part, or 0. Timed is the revision that To selects.
	Logged, Timed int64

	Pause  time.Duration // since the end of the window before it, of any lineage
	Before Gap
	// MissingAfter is the number of revisions between the last window of a lineage and its last backup.
	MissingAfter int64
	// BrokenUpTo is the end of the log, if that was archived after Last but cannot be restored, and no backup follows.
	BrokenUpTo int64
	ForkAfter  int64 // the first revision of the fork that causes this, or 0
	// Begins is the revision after which the log begins. It is 0 unless this is the first window of its lineage.
	Begins int64

	// Uncompared are revisions that were archived twice, and may have two histories. Early means that the log is then also
	// older than the last base, which a wrong clock can cause, too. EndInDoubt means that Last depends on either.
	Uncompared        Span
	Early, EndInDoubt bool

	log  *Log  // not nil
	tail *Tail // at Logged, nil until it has been read
}

// Gap is the revisions that a log lacks before a backup. Those before its beginning, and pruned ones, are not missing.
type Gap struct {
	Missing    int64 // their number
	Restorable int64 // the number of those at its end that the backup contains
	Fork       int64 // the first revision of the fork that causes it, or 0
	Prunable   bool  // it would not exist if the record of pruning said so
}

// GapFrom returns the gap from a revision up to the backup, which has its history since the last compaction.
func (b *Backup) GapFrom(first int64) Gap {
	g := Gap{Missing: b.Latest - first}
	if b.Oldest > 0 {
		g.Restorable = max(0, b.Latest-max(first, b.Oldest))
	}
	return g
}

// Windows are the windows of one cluster, oldest first.
type Windows []*Window

// Of returns the window that has a backup among its bases, or nil.
func (all Windows) Of(base *Backup) *Window {
	for _, w := range all {
		if slices.Contains(w.Bases, base) {
			return w
		}
	}
	return nil
}

// Windows returns what the good backups and the logs of some lineages can restore; without any, those of all. It needs the
// facts that NeedForWindows names.
func (t *Timeline) Windows(lineages ...string) (all Windows) {
	if t.facts.Records == nil {
		return nil
	}
	names := t.logged()
	for _, i := range t.facts.Records.Idles {
		names = append(names, i.Lineage)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if len(lineages) == 0 || slices.Contains(lineages, name) {
			all = append(all, t.windowsOf(name)...)
		}
	}
	slices.SortStableFunc(all, func(a, b *Window) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.First, b.First)) })
	for i := 1; i < len(all); i++ {
		all[i].Pause = max(0, all[i].From.Sub(all[i-1].To))
		if !slices.ContainsFunc(all[:i], func(w *Window) bool { return w.Lineage == all[i].Lineage }) {
			t.addGapBetweenLineages(all[i-1], all[i])
		}
	}
	return all
}

// windowsOf returns the windows of one lineage.
func (t *Timeline) windowsOf(lineage string) (all Windows) {
	bases := slices.DeleteFunc(slices.Clone(t.Backups), func(b *Backup) bool { return b.Lineage != lineage || !b.isGood() })
	if len(bases) == 0 {
		return nil
	}
	slices.SortStableFunc(bases, func(a, b *Backup) int { return cmp.Compare(a.Latest, b.Latest) })
	groups := groupByReach(bases)
	last := groups[len(groups)-1]
	t.findBrokenEnd(last)
	for _, w := range groups {
		isPruned := w != last && t.facts.Records.Pruned[lineage] > w.Last // the backup was kept longer than its log
		isQuiet := !isPruned && t.facts.Records.idleAt(lineage, w.Last) != nil
		hasLog := w.First != w.Last || w.BrokenUpTo != 0
		if !hasLog && !isQuiet {
			continue // backups without a log neither have a window nor divide a gap
		}
		if len(all) == 0 {
			t.findBeginning(w, bases)
		} else {
			w.Before = w.gapSince(all[len(all)-1])
		}
		w.Before.Fork = w.log.forkIn(Span{w.First - w.Before.Missing, w.First - 1})
		t.findSizeAndTime(w)
		w.findDoubt()
		all = append(all, w)
	}
	if len(all) > 0 {
		w := all[len(all)-1]
		w.MissingAfter = max(0, bases[len(bases)-1].Latest-w.Last-1)
	}
	return all
}

// gapSince returns the gap between an earlier window and this one. If the log begins anew at the end of that window, a prune has
// deleted the base there. The parts after it are still stored, so a later gap does not grow by them.
func (w *Window) gapSince(before *Window) Gap {
	base, last := w.Bases[0], before.Last
	if slices.Contains(before.log.Restarts, last) {
		for _, s := range joinParts(before.log.Parts, nil) {
			if s.Has(last+1) && s.Last+1 < base.Latest {
				return base.GapFrom(s.Last + 1)
			}
		}
	}
	return base.GapFrom(last + 1)
}

// groupByReach puts each base, sorted by revision, into the window of the one before it if the log leads there.
func groupByReach(bases []*Backup) (all Windows) {
	var w *Window
	for _, b := range bases {
		if w == nil || b.Latest > w.Last {
			w = &Window{Lineage: b.Lineage, Span: Span{b.Latest, b.Latest}, From: b.Completed, log: cmp.Or(b.log(), &Log{})}
			all = append(all, w)
		}
		if b.FromArchiver && b.Completed.Before(w.From) { // the clock of the archiver was ahead when the earlier bases were taken
			w.From = b.Completed
		}
		w.Bases = append(w.Bases, b)
		w.Bytes += b.Bytes
		w.Last = max(w.Last, b.reach())
	}
	return all
}

// findBrokenEnd sets BrokenUpTo for the last window of a lineage. An earlier lineage is checked like the newest one, because it
// has the data that an emptied cluster has lost. Its end may only be missing if it was superseded or pruned.
//
// Two things show that a log once went further than its last window: parts after a missing or unusable one, and an idle record
// with a higher revision. The record also survives the loss of the last segments, which leaves no other trace.
func (t *Timeline) findBrokenEnd(w *Window) {
	present, earlier := t.facts.Records.idleEnds(w.Lineage)
	end := present
	isSuperseded := slices.ContainsFunc(t.Backups, func(b *Backup) bool { return b.isGood() && slices.Contains(b.Supersedes, w.Lineage) })
	switch {
	case t.lastSaved((*Backup).isGood).Lineage == w.Lineage:
		end = max(end, w.log.storedAfter(w.Last))
	case !isSuperseded && t.facts.Records.Pruned[w.Lineage] <= w.Last:
		end = max(end, w.log.storedAfter(w.Last), earlier)
	}
	if end <= w.Last {
		return
	}
	w.BrokenUpTo = end
	w.ForkAfter = w.log.forkIn(Span{w.Last + 1, end})
	if w.ForkAfter == 0 && w.log.isOtherHistory(w.Bases[0], end) {
		w.ForkAfter = w.log.forkIn(Span{1, w.First})
	}
}

// findBeginning sets Begins and the gap of the first window of a lineage.
//
// If the lineage has older backups, the log does not lead from them to the window. That may be as it should be, or the first
// segments may have been lost. A revision before the window is accounted for in one of three ways:
//
//   - The log was started after it, see loggedAfter.
//   - The record of pruning includes it.
//   - It is still stored, in the parts that directly follow that record. A prune deletes old bases, but cuts the log at the oldest
//     backup that stays. If that backup is from before the log, such as the last verified one, the log outlives its bases.
//
// The gap consists of the revisions after the last one that is accounted for. For example, a backup at revision 10 stays, the base
// at 50 was pruned, the log has 51 to 80 and 101 to 120, and the window begins with a base at 100. Then only 81 to 99 are missing.
func (t *Timeline) findBeginning(w *Window, bases []*Backup) {
	w.Begins = w.First
	stored := joinParts(w.log.Parts, nil)
	if len(stored) > 0 && stored[0].Last >= w.First { // pruning can delete a base and keep its log
		w.Begins = min(w.First, stored[0].First-1)
	}
	pruned := t.facts.Records.Pruned[w.Lineage]
	started, mayBeOlder := w.loggedAfter(bases)
	if !mayBeOlder || pruned >= w.Begins {
		return
	}
	accountedFor := max(started, pruned)
	if i := slices.IndexFunc(stored, func(s Span) bool { return s.Has(pruned + 1) }); i >= 0 && pruned >= started {
		accountedFor = stored[i].Last
		if accountedFor+1 >= w.First { // the log is complete since the record of pruning
			w.Begins = pruned
			return
		}
	}
	w.Before = w.Bases[0].GapFrom(accountedFor + 1)
	w.Before.Prunable = w.Before.Missing > 0
}

// loggedAfter returns the revision after which a log is expected before the first window of a lineage. bases are all its good
// backups, sorted by revision.
//
// That is the revision of the first base of an archiver, because a log has followed it. If that base is gone, the last backup before
// the window stands for it. mayBeOlder is false if no backup precedes the window, or if the archiver has started the log with it.
func (w *Window) loggedAfter(bases []*Backup) (revision int64, mayBeOlder bool) {
	older := bases[:slices.Index(bases, w.Bases[0])]
	if len(older) == 0 {
		return 0, false
	}
	switch own := first(bases, func(b *Backup) bool { return b.FromArchiver }); {
	case own == nil:
	case own.Latest < w.First:
		return own.Latest, true
	case own.Latest == w.First && own.FirstBase:
		return 0, false
	}
	return older[len(older)-1].Latest, true
}

// addGapBetweenLineages adds the gap before the first window of a lineage, if an archiver has begun it with a base that could not
// be compared with earlier backups. Only a contradiction shows that the revisions between both logs never existed.
func (t *Timeline) addGapBetweenLineages(before, w *Window) {
	base := w.Bases[0]
	gap := w.gapSince(before)
	mayContinue := base.isLaterBase() && base.Unproven && !slices.Contains(base.Apart, before.Lineage)
	if mayContinue && gap.Missing > w.Before.Missing && t.facts.Records.Pruned[w.Lineage] == 0 {
		gap.Fork = w.Before.Fork
		gap.Prunable = true
		w.Before = gap
		before.MissingAfter = 0 // the gap now reports what is missing after that window
	}
}

// findSizeAndTime adds the parts of the log to a window.
func (t *Timeline) findSizeAndTime(w *Window) {
	own := Span{w.First + 1, w.Last}
	for _, p := range w.log.Parts {
		if own.Has(p.Last) {
			w.Bytes += p.Bytes
		}
	}
	if last := w.log.lastPart(own); last != nil { // else the cluster is quiet, or the log forks in its first part
		w.Logged = last.Last
		w.tail = last.Tail
	}
	w.To = w.From
	w.Timed = w.First
	if idle := t.facts.Records.idleAt(w.Lineage, max(w.First, w.Logged)); idle != nil {
		w.tail = idle
		w.Timed = idle.Mark.Revision
	}
	if w.tail != nil && w.tail.Mark.At.After(w.To) {
		w.To = w.tail.Mark.At
		w.Timed = w.tail.Mark.Revision
	}
}

// findDoubt finds the overlaps in a window that could not be compared.
func (w *Window) findDoubt() {
	if len(w.log.Uncompared) == 0 || w.First == w.Last {
		return
	}
	for _, s := range w.log.Uncompared {
		if s.Last >= w.First && s.First <= w.Last {
			w.Uncompared = Span{min(cmp.Or(w.Uncompared.First, s.First), s.First), max(w.Uncompared.Last, s.Last)}
		}
	}
	base := w.Bases[len(w.Bases)-1]
	w.Early = w.log.isAheadOf(base, w.Logged)
	endNeedsOverlap := base.Latest <= w.Uncompared.Last && base.Latest < w.Last
	w.EndInDoubt = w.Early || endNeedsOverlap
}

// LostBeginning reports whether older bases and their log were deleted without pruning, so that the window is now the first one
// of its lineage. oldest is the oldest base that an archiver has saved in this lineage, or an empty backup.
//
// No gap shows such a loss, because nothing is left before it. Two traces remain: the oldest base says that it was not the first
// one, or no base of the archiver is left and the log begins before the window. But a later base may also begin a new lineage, if
// the archiver could not prove the old one or has found it apart. Its older bases then have another lineage, and are not lost.
func (w *Window) LostBeginning(oldest *Backup, pruned int64) bool {
	hadOlderBase := oldest.isLaterBase() || (!oldest.FromArchiver && w.Begins < w.First)
	isExplained := w.Before.Missing != 0 || pruned >= w.Begins // by a gap, or by pruning
	if !hadOlderBase || isExplained {
		return false
	}
	hasNewLineage := oldest.Unproven || len(oldest.Apart) > 0
	mayBeginLineage := hasNewLineage && pruned == 0 && w.Begins >= oldest.Latest
	return !mayBeginLineage
}

// lastsUntil reports whether the window answers a time, or a later one. If the next backup has its last revision, nothing
// was written until then. The first base does not count as such a backup, because the window only begins with it.
func (w *Window) lastsUntil(at time.Time) bool {
	next := slices.IndexFunc(w.Bases, func(b *Backup) bool { return b.Earliest == w.Last })
	return !w.To.Before(at) || (next > 0 && w.Bases[next].Created.After(at))
}

// surrounds reports whether the revision of a backup, or else its time, is in the window, whatever their histories are.
func (w *Window) surrounds(b *Backup) bool {
	if !b.Known {
		return w.From.Unix() <= b.Created.Unix() && b.Created.Unix() < w.To.Unix()
	}
	return w.Has(b.Latest)
}

// index returns the index of the first window that contains the state of a backup, or -1.
func (all Windows) index(b *Backup) int {
	return slices.IndexFunc(all, func(w *Window) bool { return (!b.Known || b.History().Has(w.Lineage)) && w.surrounds(b) })
}

// IsLostBase reports whether a backup is damaged, and the log continues after it outside all windows.
func (t *Timeline) IsLostBase(b *Backup, all Windows) bool {
	if !b.IsDamaged() || (b.Known && b.log() == nil) {
		return false
	}
	own := slices.DeleteFunc(slices.Clone(all), func(w *Window) bool { return b.Known && w.Lineage != b.Lineage })
	if slices.ContainsFunc(own, func(w *Window) bool { return w.surrounds(b) }) {
		return false
	}
	isOutside := func(s Span) bool {
		return s.Last > b.Latest && !slices.ContainsFunc(own, func(w *Window) bool { return w.Has(s.Last) })
	}
	return slices.ContainsFunc(t.facts.Logs, func(log *Log) bool {
		return slices.ContainsFunc(log.Lost, isOutside) || slices.ContainsFunc(log.Parts, func(p Part) bool { return isOutside(p.Span) })
	})
}

// FollowsPruning reports whether the log before the window that begins with a revision was pruned. That is no gap.
func (t *Timeline) FollowsPruning(lineage string, first int64) bool {
	return slices.ContainsFunc(t.Windows(lineage), func(w *Window) bool {
		return w.First == first && t.facts.Records.Pruned[lineage] >= cmp.Or(w.Begins, w.First)
	})
}
