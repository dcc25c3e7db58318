package timeline

import (
	"maps"
	"slices"
	"sort"
)

// Readers compare each backup with its neighbors, and a deletion makes new neighbors. It can hide a contradiction, and with a wrong
// clock it can also create one. So some backups stay only because the others would mean something else without them.

// keepEvidence keeps the backups without which the remaining ones would have other histories, and those that some more steps need.
// It must be the last step of a plan, because to keep one more backup makes new neighbors, too.
//
// Evidence may be needed only because of a backup that is then deleted. The search is therefore repeated among the backups that
// it has left, until it needs them all. The next prune begins with these, and comes to the same result.
func (n *planner) keepEvidence(more ...func(*planner)) {
	gone := make(map[*Backup]bool)
	for {
		left := n.History.t.without(gone, nil)
		round := n.plannerFor(left)
		if len(round.plan.ToDelete) == 0 {
			return
		}
		round.findEvidence(more)
		if len(round.plan.ToDelete) == 0 { // the round has needed all the backups that were left
			for b, reasons := range round.plan.Kept {
				n.keep(reasons[0], left.original[b])
			}
			return
		}
		for b := range round.plan.ToDelete {
			gone[left.original[b]] = true
		}
	}
}

// plannerFor returns a planner for those of the backups to delete that remain.
func (n *planner) plannerFor(left remains) *planner {
	p := Pruning{ToDelete: map[*Backup]bool{}, Now: n.Now, Witnesses: n.Witnesses}
	for b, original := range left.original {
		if original.History() == n.History {
			p.History = b.History()
		}
		if n.plan.ToDelete[original] {
			p.ToDelete[b] = true
		}
	}
	return p.newPlanner()
}

// findEvidence is one round of keepEvidence. What one step keeps, another one may need more evidence for.
func (n *planner) findEvidence(more []func(*planner)) {
	n.keepBeforeRollback() // new neighbors can look like one, and the next prune would keep them before it looks for evidence
	n.keepContradictions()
	for before := -1; before != len(n.plan.ToDelete); {
		before = len(n.plan.ToDelete)
		for _, step := range more {
			step(n)
		}
		n.keepHistories()
		n.keepOneCluster()
	}
}

// keepContradictions keeps the backups that tell histories apart, and those that say that one was replaced on purpose.
func (n *planner) keepContradictions() {
	t := n.History.t
	for _, l := range t.groups {
		if c := l.separation(); c != nil && !n.isRecorded(l, l.next.History()) {
			n.keepFor(Evidence, c.older, c.newer)
		}
	}
	for _, h := range t.Histories {
		if marked := h.supersededBy(t.Current()); len(marked) > 0 && !slices.ContainsFunc(marked, n.stays) {
			n.keepFor(Evidence, marked[len(marked)-1])
		}
	}
}

// separation returns the contradiction because of which a lineage does not belong to the history of its successor, or nil.
func (l *lineageGroup) separation() *conflict {
	if l.next == nil || l.next.History() == l.history {
		return nil
	}
	return l.conflictWith(l.next.History())
}

// isRecorded reports whether a kept manifest of a history calls a lineage apart.
func (n *planner) isRecorded(l *lineageGroup, h *History) bool {
	return slices.ContainsFunc(h.Backups, func(b *Backup) bool { return n.stays(b) && slices.Contains(b.Apart, l.last.Lineage) })
}

// keepHistories keeps further backups until the remaining ones have their present histories.
func (n *planner) keepHistories() {
	n.keepUntil(func(left remains) bool { return left.hasHistoriesOf(n.History.t) })
}

// keepOneCluster keeps further backups until the remaining ones show no Rivals, unless there are some now. A host whose clock is behind
// can have a history of its own, and only its earlier backups show that it saves the same cluster.
func (n *planner) keepOneCluster() {
	if t := n.History.t; len(t.Histories) > 1 && t.Rivals() == nil {
		n.keepUntil(func(left remains) bool { return left.Rivals() == nil })
	}
}

// keepUntil keeps further backups until something holds for the remaining ones. To keep all of them must be enough.
// Each search halves them to find one without which the newer ones are not enough, and leaves only those to the next search.
func (n *planner) keepUntil(holds func(remains) bool) {
	t := n.History.t
	candidates := slices.DeleteFunc(slices.Clone(t.Backups), n.stays)
	slices.Reverse(candidates)
	areEnough := func(count int) bool {
		deleted := maps.Clone(n.plan.ToDelete)
		for _, b := range candidates[:count] {
			delete(deleted, b)
		}
		return holds(t.without(deleted, nil))
	}
	for len(candidates) > 0 && !areEnough(0) {
		// All candidates together are enough, so the last one needs no test.
		needed := sort.Search(len(candidates)-1, func(i int) bool { return areEnough(i + 1) })
		n.keepFor(Evidence, candidates[needed])
		candidates = candidates[:needed]
	}
}

// hasHistoriesOf reports whether no histories of the original were joined or split, and the same one is current.
func (r remains) hasHistoriesOf(original *Timeline) bool {
	became := make(map[*History]*History)
	for _, h := range r.Histories {
		was := r.original[h.Last()].History()
		isJoined := slices.ContainsFunc(h.Backups, func(b *Backup) bool { return r.original[b].History() != was })
		if isSplit := became[was] != nil; isSplit || isJoined {
			return false
		}
		became[was] = h
	}
	return became[original.Current()] == r.Current()
}

// SeparatesHistories reports whether an earlier history would seem to belong to a later one without the backup of some name.
func (t *Timeline) SeparatesHistories(name string) bool {
	return len(t.without(map[*Backup]bool{t.backupsByName()[name]: true}, nil).misplaced()) > 0
}

// keepWitnesses keeps the backups that show that the clock of a kept one was wrong.
func (n *planner) keepWitnesses() {
	if n.Witnesses == nil {
		return
	}
	present := n.History.Backups
	kept := slices.DeleteFunc(slices.Clone(present), func(b *Backup) bool { return n.plan.ToDelete[b] })
	n.keepFor(ShowsClock, n.Witnesses(present, kept)...)
}
