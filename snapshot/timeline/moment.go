package timeline

import (
	"math"
	"slices"
	"time"
)

// toEnd selects the end of the log instead of a revision.
const toEnd = math.MaxInt64

// Query asks for a state in the past. Resolve finds its revision, and Route the way there.
type Query struct {
	Revision  int64
	Time      time.Time // if set, it selects the last revision that had certainly been written by then
	Named     *Backup   // if set, the only one that may be used
	AnyQuorum bool
	OlderOK   bool // accept an older state than the newest one, if that is lost
}

// Checker reads the manifests of a log. It is the exact check of what names have promised, and chooses nothing.
type Checker interface {
	// CanDecrypt reports whether the caller may have the identity for a backup.
	CanDecrypt(b *Backup) bool
	// Follow returns why the log does not lead from a backup to a revision, or nil. err means that this is unknown.
	Follow(base *Backup, revision int64) (broken, err error)
	// FollowToEnd follows the log as far as it leads. listed is where it ended in the listing.
	FollowToEnd(base *Backup, listed int64) (Followed, error)
	// MarksAround returns the marks before and after a time, in the log between two backups. after can be nil, and next empty.
	MarksAround(at time.Time, before, after *Backup) (found, next Mark, err error)
}

// Followed is where the manifests of a log end.
type Followed struct {
	Last   int64
	Mark   Mark  // the last one
	Idle   Mark  // where the archiver has last said that the log is
	Broken error // why later revisions cannot be reached; nil if there are none
}

// Refusal says why a query has no route.
type Refusal struct {
	Kind     RefusalKind
	Backup   *Backup
	Revision int64
	Cause    error // the error of the Checker
}

// RefusalKind is a reason to refuse. OlderOK accepts the last three.
type RefusalKind int

// The reasons to refuse, with their fields.
const (
	Failed       RefusalKind = iota // Cause: the log could not be read
	AllNewer                        // than the time, or than Revision
	NoMarks                         // Cause: the log does not say what was written at the time
	BrokenEnd                       // Cause
	BrokenBefore                    // Revision and Cause
	NoBase                          // the log continues up to Revision, but its backups are unusable
	NewerDamaged                    // Backup may have a newer state
	Orphaned                        // see Orphans; the route from Backup leads to an earlier history
)

// Target is the state that a query means.
type Target struct {
	Query    Query
	Revision int64
	// Anchor is a backup with the history of the state, or nil. Unless the query has a revision, its log has said which is meant.
	Anchor     *Backup
	Mark, Next Mark // around the time; for the end, Mark is the last one

	Accepted   []*Refusal // because of OlderOK
	Lost       Mark       // up to which the log was once longer
	Doubt      *Backup    // see End
	WrongClock []*Backup  // whose revisions were written after their times
}

// hasRevision reports whether the query says itself which revision it means.
func (q Query) hasRevision() bool { return q.Time.IsZero() && q.Revision != toEnd }

// follows reports whether a backup is from before the moment.
func (q Query) follows(b *Backup) bool {
	if !q.Time.IsZero() {
		return !b.Completed.After(q.Time)
	}
	return b.Latest < q.Revision
}

// HasBases reports whether the newest backups reach back far enough to begin the search: Route tries up to baseTries of them.
func (q Query) HasBases(newest []*Backup) bool {
	return len(slices.DeleteFunc(slices.Clone(newest), func(b *Backup) bool { return !b.isUsable(q.AnyQuorum) || !q.follows(b) })) >= baseTries
}

// needForQuery asks for the bases that backups without a log hide.
func (t *Timeline) needForQuery(q Query) Need {
	switch h := t.Latest(q.AnyQuorum).History(); {
	case q.Named != nil:
		return Need{}
	case !q.Time.IsZero():
		return t.needForTime(q.Time, q.AnyQuorum)
	case q.Revision == toEnd:
		return h.needForEnd(q.AnyQuorum).or(t.NeedForOrphans)
	default:
		return h.needForRevision(q.Revision, q.AnyQuorum).or(t.NeedForOrphans)
	}
}

// Resolve finds the state that a query means. The answer only counts if the Need is empty. After a refusal, the target has
// what was found until then.
func (t *Timeline) Resolve(q Query, c Checker) (g *Target, r *Refusal, n Need) {
	g = &Target{Query: q, Revision: q.Revision, Anchor: q.Named}
	if q.Named == nil {
		g.Anchor = t.Latest(q.AnyQuorum)
	}
	n = t.needForQuery(q)
	switch {
	case !n.IsEmpty(), q.hasRevision():
	case q.Time.IsZero():
		r = t.resolveEnd(g, c)
	default:
		r = t.resolveTime(g, c)
	}
	if len(g.WrongClock) > 0 && q.Named == nil { // the backups that were read may all have a wrong time
		n = t.NeedAll()
	}
	return g, r, n
}

// resolveEnd finds the last revision of the newest history, or of the log after the named backup.
func (t *Timeline) resolveEnd(g *Target, c Checker) *Refusal {
	end := g.Anchor.History().End(g.Query.AnyQuorum)
	if end == nil {
		return &Refusal{Kind: AllNewer}
	}
	g.Anchor = end.Tip
	g.Doubt = end.Doubt
	if end.Tip == nil {
		g.Anchor = end.Base
		if r := g.accept(&Refusal{Kind: NoBase, Revision: end.Archived}); r != nil {
			return r
		}
	}
	found, err := c.FollowToEnd(g.Anchor, end.Archived)
	switch {
	case err != nil:
		return &Refusal{Kind: Failed, Cause: err}
	case found.Broken != nil:
		return &Refusal{Kind: BrokenEnd, Cause: found.Broken}
	case found.Idle.Revision > found.Last: // the last segments are lost, see findBrokenEnd
		g.Lost = found.Idle
	}
	g.Revision = found.Last
	g.Mark = found.Mark
	for _, b := range t.damagedAfter(end.Latest, found.Last, found.Mark.At) {
		if r := g.accept(&Refusal{Kind: NewerDamaged, Backup: b}); r != nil {
			return r
		}
	}
	return nil
}

// accept returns a refusal, unless the query accepts an older state.
func (g *Target) accept(r *Refusal) *Refusal {
	if !g.Query.OlderOK {
		return r
	}
	g.Accepted = append(g.Accepted, r)
	return nil
}

// resolveTime finds the last revision that had certainly been written at the time.
//
// The time of a backup can come from another clock than the marks in the log. If that clock was behind, the backup has writes
// from after the time, such as the deletion that the operator wants to undo. So if the answer rests on the time of a backup
// alone, the log before that backup is asked, too. If they disagree, the lower revision is the certain one.
func (t *Timeline) resolveTime(g *Target, c Checker) *Refusal {
	at := g.Query.Time
	before, after := t.around(at, g.Query.AnyQuorum)
	if before == nil {
		return &Refusal{Kind: AllNewer}
	}
	g.Anchor = before
	found, next, err := c.MarksAround(at, before, after)
	if err != nil {
		return &Refusal{Kind: NoMarks, Cause: err}
	}
	for _, older := range g.bases() {
		restsOnBackupAlone := found == before.Mark() // the log has no later mark up to the time
		if older.Latest >= before.Latest || !restsOnBackupAlone {
			continue
		}
		logged, following, err := c.MarksAround(at, older, before)
		if err != nil || following.Revision == 0 || following.Revision >= found.Revision { // a backup does not need the log before it
			break
		}
		g.WrongClock = append(g.WrongClock, before)
		before = older
		found = logged
		next = following
	}
	if found.At.After(at) {
		return &Refusal{Kind: AllNewer}
	}
	g.Revision = found.Revision
	g.Mark = found
	g.Next = next
	return nil
}

// Mark returns the revision of a backup, and when it was taken.
func (b *Backup) Mark() Mark { return Mark{Revision: b.Latest, From: b.Created, At: b.Completed} }

// Between returns the usable backups before and after a time; either can be nil. Without a log, they only prove the state at
// that time if it is the same in both.
func (t *Timeline) Between(at time.Time, anyQuorum bool) (before, after *Backup, unchanged bool) {
	before = t.before(at, anyQuorum)
	if i := slices.IndexFunc(t.Backups, func(b *Backup) bool { return b.isUsable(anyQuorum) && b.Created.After(at) }); i >= 0 {
		after = t.Backups[i]
	}
	return before, after, before != nil && before.History() == after.History() && before.Earliest == after.Latest
}

// before returns the last usable backup that was complete at a time, in any history, or nil.
func (t *Timeline) before(at time.Time, anyQuorum bool) *Backup {
	return t.lastSaved(func(b *Backup) bool { return !b.Completed.After(at) && b.isUsable(anyQuorum) })
}

// around returns the backups between which the log says what was written at a time. Either can be nil. Backups without a log
// do not hide one that they do not contradict. One that was being taken at the time is neither: the log has later revisions.
func (t *Timeline) around(at time.Time, anyQuorum bool) (before, after *Backup) {
	last := t.before(at, anyQuorum)
	if last == nil {
		return nil, nil
	}
	before = t.lastSaved(func(b *Backup) bool { return !b.Completed.After(at) && b.isUsable(anyQuorum) && b.isArchived() })
	if before == nil || last.group.isApartFrom(before.Lineage) {
		before = last
	}
	for _, b := range t.Backups {
		isLater := b.Lineage == before.Lineage && b.Created.After(at) && b.Latest > before.Latest
		isNearer := after == nil || b.Latest < after.Latest
		if isLater && isNearer && b.isUsable(anyQuorum) {
			after = b
		}
	}
	return before, after
}
