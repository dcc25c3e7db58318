package timeline

import (
	"math"
	"slices"
	"time"
)

// Need names facts that are missing for an answer. The caller reads them, and asks again until the Need is empty.
type Need struct {
	Backups []string // names
	Ends    []*Log
	Records bool
	Relist  []string // lineages whose logs seem to have a gap, which one listing does not prove
	Details []Detail
	// Optional means that an answer is possible without them, so a failure to read them is no error.
	Optional bool
}

// IsEmpty reports whether nothing is missing.
func (n Need) IsEmpty() bool {
	return len(n.Backups)+len(n.Ends)+len(n.Relist)+len(n.Details) == 0 && !n.Records
}

// or returns n, or another Need if n is empty.
func (n Need) or(other func() Need) Need {
	if n.IsEmpty() {
		return other()
	}
	return n
}

// Unread returns those of some names whose backups have not been read.
func (t *Timeline) Unread(names ...string) []string {
	known := make(map[string]bool, len(t.Backups))
	for _, b := range t.Backups {
		known[b.Name] = true
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return known[name] })
}

// NeedAll asks for everything.
func (t *Timeline) NeedAll() Need {
	return Need{Backups: t.Unread(t.facts.Listed...)}.or(t.needEnds)
}

// needOlder asks for the next backups. Their number grows, so that a long search has few steps.
func (t *Timeline) needOlder() Need {
	unread := t.Unread(t.facts.Listed...)
	return Need{Backups: unread[max(0, len(unread)-max(2, len(t.Backups)/2)):]}
}

// needEnds asks for the ends of the logs that a backup may contradict.
func (t *Timeline) needEnds() (n Need) {
	for _, name := range t.logged() {
		log := t.logs[name]
		if log.End == nil && !log.Unread && slices.ContainsFunc(t.suspects(), func(s suspect) bool { return s.log == log }) {
			n.Ends = append(n.Ends, log)
		}
	}
	return n
}

// needForEnd asks for the base of each log that may continue a history. h can be nil.
func (h *History) needForEnd(anyQuorum bool) Need {
	latest := h.Latest(anyQuorum)
	if latest == nil {
		return Need{}
	}
	// A log matters if it goes further than the log of the latest backup. If that backup has no log, one that ends with its
	// revision matters, too, because it may be the log of a quiet cluster, see End.
	beyond := latest.Latest
	if own := latest.log(); own != nil {
		beyond = max(beyond, own.Last) + 1
	}
	return h.needBases(beyond, math.MaxInt64, anyQuorum)
}

// needForRevision asks for a base from before a revision, for each log that may lead to it. h can be nil.
func (h *History) needForRevision(revision int64, anyQuorum bool) Need {
	if h == nil {
		return Need{}
	}
	return h.needBases(revision, revision, anyQuorum)
}

// needBases asks for older backups until each log that reaches a revision has a base below another one, or has another history.
func (h *History) needBases(reached, below int64, anyQuorum bool) Need {
	lacksBase := func(name string) bool {
		isBase := func(b *Backup) bool { return b.Lineage == name && b.isUsable(anyQuorum) && b.Latest < below }
		return h.t.logs[name].Last >= reached && !slices.ContainsFunc(h.Backups, isBase)
	}
	if len(h.unknownLogs(reached)) > 0 || slices.ContainsFunc(h.logged(), lacksBase) {
		return h.t.needOlder().or(h.t.needEnds)
	}
	return h.t.needEnds()
}

// needForTime asks for the last base of a log from before a time. Newer backups without a log may hide it, see Around.
func (t *Timeline) needForTime(at time.Time, anyQuorum bool) Need {
	if before, _ := t.around(at, anyQuorum); before == nil || before.isArchived() || len(before.Apart) > 0 {
		return Need{}
	}
	return t.needOlder()
}

// samples is the number of older backups that are compared if no proof connects the newest and the oldest one.
const samples = 6

// NeedForRollback asks for the end of each earlier history. It looks at a few backups, and searches only between two that have
// different histories. A rollback itself is only reported after all backups were read. h can be nil.
func (h *History) NeedForRollback(anyQuorum bool) Need {
	latest := h.Latest(anyQuorum)
	if latest == nil || len(h.t.facts.Listed) == 0 {
		return Need{}
	}
	t := h.t
	lacksRival := h.missingRivals()
	if n := h.needForEnd(anyQuorum); !n.IsEmpty() {
		return n
	}
	// A backup without quorum ends no history, but shows that an unread neighbor may have gone further.
	wentBack := slices.ContainsFunc(h.Backups, func(b *Backup) bool { return b.Earliest > latest.reach() && b.wentBackTo(latest) })
	if wentBack || h.Rollback(anyQuorum) != nil {
		return t.NeedAll()
	}
	// Nothing points to another history. If the oldest backup is proven to have the same lineage, no samples are needed.
	if len(t.Histories) == 1 && !lacksRival {
		if oldest := t.Unread(t.facts.Listed[0]); len(oldest) > 0 || len(t.groups) == 1 {
			return Need{Backups: oldest, Optional: true}
		}
	}
	n := t.needSamples().or(t.needBoundary)
	if n.IsEmpty() && lacksRival { // a manifest names another history, but the samples have missed it
		return t.needOlder()
	}
	if n.IsEmpty() && latest.HasSketch() && t.mayHideRollback() {
		return t.NeedAll()
	}
	return n
}

// mayHideRollback reports whether no writer has compared some backups of one history. After the cluster has passed its old revision,
// only two neighbors show a Rollback.
func (t *Timeline) mayHideRollback() bool {
	since := t.UndisputedSince()
	return len(t.groups) > len(t.Histories) && (since == "" || since > t.facts.Listed[0])
}

// missingRivals reports whether the history mentions another one that is not superseded, and of which no good backup was read.
func (h *History) missingRivals() bool {
	return slices.ContainsFunc(h.apart(), func(name string) bool {
		superseded := slices.ContainsFunc(h.Backups, func(b *Backup) bool { return slices.Contains(b.Supersedes, name) })
		return !superseded && h.t.HistoryOf(name).Latest(false) == nil
	})
}

// needSamples asks for backups at growing distances from the newest one. The last is the oldest.
func (t *Timeline) needSamples() Need {
	listed := t.facts.Listed
	var names []string
	for i := 1; i <= samples; i++ {
		distance := int(math.Round(math.Pow(float64(len(listed)), float64(i)/samples)))
		names = append(names, listed[len(listed)-distance])
	}
	return Need{Backups: t.Unread(slices.Compact(names)...), Optional: true}
}

// needBoundary asks for the backup in the middle between each two that have different histories.
func (t *Timeline) needBoundary() (n Need) {
	read := t.backupsByName()
	var before *History
	var between []string
	for _, name := range t.facts.Listed {
		switch b := read[name]; {
		case b == nil:
			between = append(between, name)
		case b.isGood():
			if before != nil && before != b.History() && len(between) > 0 {
				n.Backups = append(n.Backups, between[len(between)/2])
			}
			before = b.History()
			between = nil
		}
	}
	return n
}

// IsProven reports whether all that was read belongs to one lineage, except what its manifests call apart. The other backups
// and logs can then be judged by their names.
func (t *Timeline) IsProven() bool {
	if len(t.groups) == 0 {
		return false
	}
	own := t.groups[0]
	isOther := func(name string) bool { return name != own.last.Lineage && !own.isApartFrom(name) }
	return len(own.history.unknownLogs(0)) == 0 && !slices.ContainsFunc(t.logged(), isOther) &&
		!slices.ContainsFunc(t.Backups, func(b *Backup) bool { return b.Known && isOther(b.Lineage) })
}
