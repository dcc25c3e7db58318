package timeline

import "slices"

// Place says where a target is that no route leads to.
type Place struct {
	Kind PlaceKind
	// Before and After are the windows around it, as far as Kind has them.
	Before, After *Window
	Lost          *Backup
}

// PlaceKind is a place outside the windows.
type PlaceKind int

// The kinds of places.
const (
	Unexplained PlaceKind = iota
	AfterLostBase
	InGap
	InOtherHistory
	TooOld
	TooNew
)

// Place finds a target among the windows. A revision is only looked for in its own history.
func (t *Timeline) Place(g *Target, all Windows) Place {
	if lost := t.lostBase(g, all); lost != nil {
		return Place{Kind: AfterLostBase, Lost: lost}
	}
	if g.Query.Time.IsZero() {
		return g.placeOfRevision(all)
	}
	if len(all) == 0 {
		return Place{}
	}
	at := g.Query.Time
	switch first, last := all[0], all[len(all)-1]; {
	case at.Before(first.From):
		return Place{Kind: TooOld, After: first}
	case at.After(last.To) && last.BrokenUpTo == 0: // a broken log went further, and may have had the target
		return Place{Kind: TooNew, Before: last}
	}
	for i, w := range all[1:] {
		if at.After(all[i].To) && at.Before(w.From) {
			return Place{Kind: InGap, Before: all[i], After: w}
		}
	}
	return Place{}
}

func (g *Target) placeOfRevision(all Windows) Place {
	own := slices.DeleteFunc(slices.Clone(all), func(w *Window) bool { return !g.Anchor.History().Has(w.Lineage) })
	if len(own) == 0 || g.Revision == toEnd {
		return Place{}
	}
	for _, w := range own {
		if w.First-w.Before.Missing <= g.Revision && g.Revision < w.First {
			return Place{Kind: InGap, After: w}
		}
	}
	switch first, last := own[0], own[len(own)-1]; {
	case g.Revision < first.First && len(g.Elsewhere(all)) > 0:
		return Place{Kind: InOtherHistory}
	case g.Revision < first.First:
		return Place{Kind: TooOld, After: first}
	case g.Revision > last.Last && last.BrokenUpTo == 0: // see Place
		return Place{Kind: TooNew, Before: last}
	}
	return Place{}
}

// lostBase returns the last backup before a target if it is damaged, and if the log does not replace it. Otherwise it returns nil.
func (t *Timeline) lostBase(g *Target, all Windows) (lost *Backup) {
	q := g.Query
	q.Revision = g.Revision
	for _, b := range t.Backups {
		hasMoment := q.follows(b) || (q.Time.IsZero() && b.Latest == q.Revision)
		isBase := b.isUsable(q.AnyQuorum) && q.follows(b)
		switch {
		case b.IsDamaged() && hasMoment && all.index(b) < 0:
			lost = b
		case lost != nil && isBase && !b.isOlder(lost):
			lost = nil
		}
	}
	return lost
}

// Elsewhere returns the windows of other histories that have the revision of the target.
func (g *Target) Elsewhere(all Windows) Windows {
	return slices.DeleteFunc(slices.Clone(all), func(w *Window) bool { return g.Anchor.History().Has(w.Lineage) || !w.Has(g.Revision) })
}

// BackupElsewhere returns the last backup of another history that contains the revision of a query, or nil.
func (t *Timeline) BackupElsewhere(g *Target) *Backup {
	if !g.Query.hasRevision() {
		return nil
	}
	return t.lastSaved(func(b *Backup) bool {
		return b.History() != g.Anchor.History() && b.isUsable(g.Query.AnyQuorum) && b.contains(g.Revision)
	})
}

// Present returns the backup that shows best what the cluster is now: the last one that was saved, even if it is damaged. After a
// rollback within a lineage, this is not the one with the highest revision.
func (t *Timeline) Present(anyQuorum bool) *Backup {
	last := t.lastSaved(func(b *Backup) bool { return b.isUsable(anyQuorum) })
	if last == nil {
		return nil
	}
	if damaged := t.lastSaved(func(b *Backup) bool { return b.IsDamaged() && !b.isOlder(last) }); damaged != nil {
		return damaged
	}
	return last
}

// Connection says how well a log shows that one backup has the history of a later one.
type Connection int

// The connections.
const (
	Unconnected Connection = iota
	// Resumed means that an archiver has continued after each gap. It compares the cluster with the end of the log first.
	Resumed
	Connected
)

// Connection says whether the windows lead from one backup to another.
func (all Windows) Connection(from, to *Backup) Connection {
	i, j := all.index(from), all.index(to)
	switch {
	case i < 0, j < i:
		return Unconnected
	case i == j:
		return Connected
	}
	for _, w := range all[i+1 : j+1] {
		if w.Lineage != from.Lineage || first(w.Bases, func(b *Backup) bool { return b.Latest == w.First && b.isLaterBase() }) == nil {
			return Unconnected
		}
	}
	return Resumed
}
