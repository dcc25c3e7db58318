package timeline

import "slices"

// Detail is something about the log of a lineage that its names do not show.
type Detail struct {
	Kind    DetailKind
	Lineage string
	Log     *Log
	Span
}

// DetailKind says what must be read.
type DetailKind int

// The kinds of details, with the fields of a Log that they set.
const (
	Overlaps  DetailKind = iota // Forks, Uncompared, the Lost parts without a signature, and Compared
	LastPart                    // the Tail of the first part that ends with the span
	Joints                      // the Restarts in the span, and Joints
	Manifests                   // all Parts, each with its Tail, and Scanned
)

// Depth says how closely windows are examined.
type Depth int

// The depths.
const (
	// Stored windows include both sides of a fork. Pruning keeps them, and a verification must find the fault itself.
	Stored Depth = iota
	// Restorable windows end at a fork, at a missing signature, and where the log begins anew.
	Restorable
)

// NeedForWindows asks for the facts of Windows, except backups. It trusts the names of segments until they show a gap.
func (t *Timeline) NeedForWindows(depth Depth, lineages ...string) (n Need) {
	if t.facts.Records == nil {
		return Need{Records: true}
	}
	all := t.Windows(lineages...)
	hasGap := len(all) > 1 || (len(all) == 1 && all[0].BrokenUpTo > 0)
	for _, w := range all {
		if hasGap && !t.facts.Relisted {
			n.Relist = append(n.Relist, w.Lineage)
			continue
		}
		// Overlaps are compared once for all windows of a log.
		d, lacks := w.lacks(depth)
		if lacks && !slices.ContainsFunc(n.Details, func(asked Detail) bool { return asked.Log == w.log && asked.Kind == Overlaps }) {
			d.Lineage = w.Lineage
			d.Log = w.log
			n.Details = append(n.Details, d)
		}
	}
	return n
}

// NeedForWindowAtEnd asks for the end of a history, and for the windows of the logs that lead there. h can be nil.
func (h *History) NeedForWindowAtEnd(anyQuorum bool) Need {
	n := h.needForEnd(anyQuorum)
	if end := h.End(anyQuorum); n.IsEmpty() && end != nil && end.Tip != nil {
		return h.t.NeedForWindows(Restorable, end.Tip.Lineage, end.Base.Lineage)
	}
	return n
}

// lacks returns the next detail that must be read for a window, and false if nothing is missing.
func (w *Window) lacks(depth Depth) (Detail, bool) {
	if w.log.Last == 0 { // the lineage has no log
		return Detail{}, false
	}
	// Parts that overlap may be a fork, which ends a restorable window.
	if depth == Restorable && !w.log.Compared {
		return Detail{Kind: Overlaps}, true
	}
	// The tail of the last part says when the window ends, and which joints need no check.
	hasParts := w.Logged > 0
	if hasParts && w.tail == nil {
		return Detail{Kind: LastPart, Span: Span{w.First, w.Logged}}, true
	}
	if hasParts && depth == Restorable {
		if span, found := w.uncheckedJoints(); found {
			return Detail{Kind: Joints, Span: span}, true
		}
	}
	// The names may show a gap that does not exist: even a repeated listing of the store can have the data of a part, and miss
	// its manifest. So all manifests are read before the log counts as broken after the window.
	seemsBroken := w.BrokenUpTo > 0 && w.log.storedAfter(w.Last) > 0
	return Detail{Kind: Manifests}, seemsBroken && !w.log.Scanned
}

// uncheckedJoints returns the span of a window whose joints must still be checked, and whether there is such a span. The tail
// must have been read. It vouches only for the joints after its revision Linked, so the log may begin anew at any earlier one.
func (w *Window) uncheckedJoints() (Span, bool) {
	if w.tail.Linked <= w.First {
		return Span{}, false
	}
	unlinked := Span{w.First, min(w.Last, w.tail.Linked+1)}
	covers := func(checked Span) bool { return checked.Has(unlinked.First) && checked.Has(unlinked.Last) }
	return unlinked, !slices.ContainsFunc(w.log.Joints, covers)
}

// NeedForOrphans asks for the facts of Orphans. One is only reported after all backups were read.
func (t *Timeline) NeedForOrphans() (n Need) {
	for _, log := range t.mayBeOrphans() {
		if log.End == nil && !log.Unread {
			n.Ends = append(n.Ends, log)
		}
	}
	if n.IsEmpty() && len(t.Orphans()) > 0 {
		return t.NeedAll()
	}
	return n
}
