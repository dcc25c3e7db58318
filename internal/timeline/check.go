package timeline

import "slices"

// Loss is something that the rules promise, and that a plan would delete.
type Loss struct {
	Kind     LossKind
	Backup   *Backup // that it is about
	Revision int64   // that could no longer be restored
}

// LossKind says what is lost.
type LossKind int

// The kinds of losses.
const (
	LostBackup   LossKind = iota // that a rule keeps, that is the latest of its history, or that has another history
	LostEvidence                 // the backup would seem to belong to another history
	LostRevision                 // the end of a history, or a revision within KeepLog
)

// Check compares what can be restored before and after a plan, and returns the first loss, or nil. It does not depend on how
// the plan was made.
func (p Pruning) Check(plan *Plan) *Loss {
	t := p.History.t
	for _, b := range t.Backups {
		if plan.Doomed[b] && (!p.Doomed[b] || b.History() != p.History) {
			return &Loss{Kind: LostBackup, Backup: b}
		}
	}
	left := t.without(plan.Doomed, plan.Cuts)
	if misplaced := left.misplaced(); len(misplaced) > 0 {
		return &Loss{Kind: LostEvidence, Backup: misplaced[0]}
	}
	for _, h := range t.Histories {
		switch end := h.End(false); {
		case end == nil:
		case plan.Doomed[end.Latest]:
			return &Loss{Kind: LostBackup, Backup: end.Latest}
		case !left.restores(h, Span{end.Revision, end.Revision}):
			return &Loss{LostRevision, end.Base, end.Revision}
		}
	}
	since := p.Now.Add(-p.KeepLog)
	for _, w := range p.Windows {
		first := w.Bases[0] // the last one from before KeepLog
		for _, b := range w.Bases {
			if !b.Completed.After(since) {
				first = b
			}
		}
		if !w.To.Before(since) && !left.restores(first.History(), Span{first.Latest, min(w.Last, first.Reach())}) {
			return &Loss{LostRevision, first, first.Latest}
		}
	}
	return nil
}

// Misplaced returns the backups that would seem to belong to another history without some others.
func (t *Timeline) Misplaced(deleted map[*Backup]bool) []*Backup {
	return t.without(deleted, nil).misplaced()
}

// remains is a timeline after a deletion.
type remains struct {
	*Timeline
	original map[*Backup]*Backup
}

func (t *Timeline) without(deleted map[*Backup]bool, cuts []Cut) remains {
	var facts Facts
	original := make(map[*Backup]*Backup)
	for _, b := range t.Backups {
		if !deleted[b] {
			left := new(*b)
			original[left], facts.Backups = b, append(facts.Backups, left)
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
	for _, l := range r.lineages {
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
		return r.original[b].History() == h && b.isGood() && b.Latest <= s.First && b.Reach() >= s.Last
	})
}
