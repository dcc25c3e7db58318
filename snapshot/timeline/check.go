package timeline

import (
	"slices"
	"time"
)

// Loss is something that the rules promise, and that a plan would delete.
type Loss struct {
	Kind     LossKind
	Backup   *Backup // that it is about
	Revision int64   // that could no longer be restored
	Window   *Window // that has this revision; nil for the end of a history
}

// LossKind says what is lost.
type LossKind int

// The kinds of losses.
const (
	LostBackup   LossKind = iota // that a rule keeps, that is the latest of its history, or that has another history
	LostEvidence                 // the backup would seem to belong to another history
	LostRevision                 // the end of a history, or a revision within KeepLog
)

// Check returns the first loss that a plan would cause, or nil. It does not depend on how the plan was made, and covers only a
// part of what a plan must keep. The package comment says which part.
func (p Pruning) Check(plan *Plan) *Loss {
	t := p.History.t
	for _, b := range t.Backups {
		if plan.ToDelete[b] && (!p.ToDelete[b] || b.History() != p.History) {
			return &Loss{Kind: LostBackup, Backup: b}
		}
	}
	if all := t.Losses(plan, p.Windows, p.Now.Add(-p.KeepLog)); len(all) > 0 {
		return &all[0]
	}
	return nil
}

// Losses compares what can be restored before and after a plan: the end of each history, and the moments of some windows since
// a time.
func (t *Timeline) Losses(plan *Plan, windows Windows, since time.Time) (all []Loss) {
	left := t.without(plan.ToDelete, plan.Cuts)
	for _, b := range left.misplaced() {
		all = append(all, Loss{Kind: LostEvidence, Backup: b})
	}
	for _, h := range t.Histories {
		switch end := h.End(false); {
		case end == nil:
		case plan.ToDelete[end.Latest]:
			all = append(all, Loss{Kind: LostBackup, Backup: end.Latest})
		case !left.restores(h, Span{end.Revision, end.Revision}):
			all = append(all, Loss{Kind: LostRevision, Backup: end.Base, Revision: end.Revision})
		}
	}
	for _, w := range windows {
		if lost := left.firstLost(w, since); lost != nil {
			all = append(all, Loss{LostRevision, lost, lost.Latest, w})
		}
	}
	return all
}

// firstLost returns the first base of a window whose moments since a time can no longer be restored, or nil.
func (r remains) firstLost(w *Window, since time.Time) *Backup {
	if !w.lastsUntil(since) {
		return nil
	}
	needed := w.Bases // from the last one before that time
	for i, b := range w.Bases {
		if !b.Completed.After(since) {
			needed = w.Bases[i:]
		}
	}
	checked := int64(0)
	for _, b := range needed {
		reach := b.reach()
		// A base that leads no further than an earlier one has no moments that were not checked already.
		if reach > checked && !r.restores(b.History(), Span{b.Latest, reach}) {
			return b
		}
		checked = max(checked, reach)
	}
	return nil
}

// remains is a timeline after a deletion.
type remains struct {
	*Timeline
	original map[*Backup]*Backup
}

// without returns the timeline that a reader would find after some backups and parts of the log were deleted. It has copies of the
// other backups, because a backup belongs to one timeline.
func (t *Timeline) without(deleted map[*Backup]bool, cuts []Cut) remains {
	facts := Facts{Succession: t.facts.Succession}
	original := make(map[*Backup]*Backup)
	for _, b := range t.Backups {
		if !deleted[b] {
			left := new(*b)
			original[left] = b
			facts.Backups = append(facts.Backups, left)
		}
	}
	for _, log := range t.facts.Logs {
		left := new(*log)
		for _, cut := range cuts {
			if t.logs[cut.Lineage] == log {
				left.Spans = cutSpans(log.Spans, cut.Before)
			}
		}
		facts.Logs = append(facts.Logs, left)
	}
	return remains{New(facts), original}
}

// cutSpans returns the revisions that certainly remain of some spans.
func cutSpans(all []Span, before int64) (left []Span) {
	for _, s := range all {
		if s.Last >= before {
			left = append(left, Span{max(s.First, before), s.Last})
		}
	}
	return left
}

// misplaced returns the originals of the backups that have joined the history of a later backup, although they had another one.
func (r remains) misplaced() (all []*Backup) {
	for _, l := range r.groups {
		joined := l.next != nil && l.next.History() == l.history
		if joined && r.original[l.next].History() != r.original[l.last].History() {
			all = append(all, r.original[l.last])
		}
	}
	return all
}

// restores reports whether one good backup of an original history and its log have all revisions of a span.
func (r remains) restores(h *History, s Span) bool {
	return slices.ContainsFunc(r.Backups, func(b *Backup) bool {
		if r.original[b].History() != h || !b.isGood() {
			return false
		}
		return b.Latest <= s.First && b.reach() >= s.Last
	})
}
