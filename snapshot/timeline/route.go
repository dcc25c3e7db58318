package timeline

import (
	"cmp"
	"slices"
)

// baseTries limits how many backups are tried as the base of a restore.
const baseTries = 3

// Route leads to a target: a backup, and the log after it.
type Route struct {
	*Target
	Base *Backup
	// Via is the backup from which the log leads to the revision, or nil. If it is not Base, Base contains the revision.
	Via *Backup
	// Spare can replace a base that is damaged, or has another history than the log. It can be nil.
	Spare *Backup
	// Provisional means that the log has not reached the revision. Once it has, the same query gets another base.
	Provisional bool
	Orphaned    bool // OlderOK has accepted this refusal
}

// Route finds the newest backup from before a target from which the log leads to it, so that it stays the same while new
// backups arrive. It prefers those that the caller can decrypt.
//
// A change of users or roles creates no revision. If they matter, a time or the end therefore uses the last backup of exactly
// its revision.
func (t *Timeline) Route(g *Target, c Checker, usersMatter bool) (*Route, *Refusal) {
	q := g.Query
	bases := g.bases()
	readable := slices.DeleteFunc(slices.Clone(bases), func(b *Backup) bool { return !c.CanDecrypt(b) })
	r, refusal := g.routeAmong(readable, c)
	if refusal != nil && refusal.Kind != Failed && len(readable) < len(bases) {
		r, refusal = g.routeAmong(bases, c)
	}
	if refusal != nil {
		return nil, refusal
	}
	r.Orphaned = q.Time.IsZero() && q.Named == nil && len(t.Orphans()) > 0 // else the user has selected the history
	if r.Orphaned && !q.OlderOK {
		return nil, &Refusal{Kind: Orphaned, Backup: r.Base}
	}
	if usersMatter && !q.hasRevision() {
		exact := first(readable, func(b *Backup) bool { return b.Earliest == g.Revision && b.Latest == g.Revision && q.follows(b) })
		r.Base = cmp.Or(exact, r.Base)
	}
	r.Spare = first(bases, func(b *Backup) bool { return b != r.Base && b.Lineage == r.Base.Lineage && b.Latest <= g.Revision })
	// The base contains the revision, and was chosen only because no log leads there yet. An older base exists, and will be
	// preferred once its log has reached the revision.
	r.Provisional = r.Via != r.Base && t.LastLogged() < g.Revision && bases[len(bases)-1].Latest < g.Revision
	return r, nil
}

// first returns the first backup that fits, or nil.
func first(all []*Backup, fits func(*Backup) bool) *Backup {
	if i := slices.IndexFunc(all, fits); i >= 0 {
		return all[i]
	}
	return nil
}

// bases returns the named backup, or the usable ones in the history of the target, the highest revision first. A revision that
// a log has selected is only restored from the lineage of that log.
func (g *Target) bases() []*Backup {
	if g.Query.Named != nil {
		return []*Backup{g.Query.Named}
	}
	return slices.DeleteFunc(g.Anchor.History().Bases(g.Query.AnyQuorum), func(b *Backup) bool {
		return !g.Query.hasRevision() && b.Lineage != g.Anchor.Lineage
	})
}

// routeAmong chooses among some bases. A backup that was still being stored when the revision was written is only chosen if no
// older one fits. Otherwise, a member that is restored later could get another backup, and with it another cluster ID.
func (g *Target) routeAmong(bases []*Backup, c Checker) (*Route, *Refusal) {
	var via *Backup
	var firstBreak error
	leading := leadingTo(bases, g.Revision)
	for _, b := range leading[:min(len(leading), baseTries)] {
		switch broken, err := c.Follow(b, g.Revision); {
		case err != nil:
			return nil, &Refusal{Kind: Failed, Cause: err}
		case broken != nil:
			firstBreak = cmp.Or(firstBreak, broken)
			continue
		case via == nil, b.Completed.Before(via.Completed):
			via = b
		}
		if b.Reached < g.Revision { // nothing shows that it was still being stored, so no older one is needed
			break
		}
	}
	if via != nil {
		return &Route{Target: g, Base: via, Via: via}, nil
	}
	// No log leads to the revision, so a backup must contain it. The oldest such backup stays the same while new ones arrive.
	for _, b := range slices.Backward(bases) {
		if b.contains(g.Revision) || (b == g.Query.Named && b.Earliest >= g.Revision) {
			return &Route{Target: g, Base: b}, nil
		}
	}
	if firstBreak != nil {
		return nil, &Refusal{Kind: BrokenBefore, Revision: g.Revision, Cause: firstBreak}
	}
	return nil, &Refusal{Kind: AllNewer, Revision: g.Revision}
}

// leadingTo returns the bases from before a revision whose logs lead to it, in the same order. If there is none, it returns those
// whose logs show the cause.
func leadingTo(bases []*Backup, revision int64) []*Backup {
	before := slices.DeleteFunc(slices.Clone(bases), func(b *Backup) bool { return b.Latest >= revision })
	logged := slices.DeleteFunc(slices.Clone(before), func(b *Backup) bool { return b.log() == nil || b.log().Last < revision })
	switch leading := slices.DeleteFunc(slices.Clone(logged), func(b *Backup) bool { return b.reach() < revision }); {
	case len(leading) > 0:
		return leading
	case len(logged) == 0:
		return before // their logs may have grown since the listing
	case slices.ContainsFunc(bases, func(b *Backup) bool { return b.contains(revision) }):
		return nil // the manifests of the log would not show that data is missing
	}
	return logged
}

// contains reports whether the backup certainly has the state at a revision. It has its history back to the last compaction.
func (b *Backup) contains(revision int64) bool {
	return Span{cmp.Or(b.Oldest, b.Latest), b.Earliest}.Has(revision)
}

// IsInLatest reports whether the latest backup has reached a target, so that a reader needs no log.
func (t *Timeline) IsInLatest(g *Target, c Checker) bool {
	latest := t.Latest(g.Query.AnyQuorum)
	return latest.History() == g.Anchor.History() && latest.Latest >= g.Revision && c.CanDecrypt(latest)
}
