package timeline

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Log is the change log of one lineage. At first it has only what the names of its objects show.
type Log struct {
	Tag    string // see Tag
	Last   int64  // the last revision that has a manifest
	Stored time.Time
	// Touched is Stored, or when the archiver has last confirmed that nothing has changed. Both are times of the store.
	Touched time.Time

	Parts []Part // sorted by their first revision
	Lost  []Span // the revisions of the parts whose data, manifest or signature is unusable
	// Forks are revisions with two histories. Uncompared ones were archived twice, and may be forks.
	Forks, Uncompared []Span
	// Restarts are revisions after which the next part begins anew, although the names show no gap.
	Restarts []int64
	// Spans are the revisions through which the log leads, sorted. Join derives them from the fields above.
	Spans []Span

	// These fields say what has been read, see Detail.
	Compared bool   // the parts that overlap have been compared
	Scanned  bool   // Parts comes from the manifests, and no longer from the names
	Joints   []Span // the spans whose joints have been checked for Restarts

	Ending
}

// Ending is what the last segment of a log says. It is empty until that has been read.
type Ending struct {
	// End is the last moment at which the log was complete.
	End   *Mark
	Final *Final
	// Unread means that reading End has failed, because of Cause. Forged means that the cause is its signature.
	Unread, Forged bool
	Cause          error
}

// Span is a series of revisions without a gap.
type Span struct{ First, Last int64 }

// Has reports whether a revision is in the span.
func (s Span) Has(revision int64) bool { return s.First <= revision && revision <= s.Last }

// Part is a segment or a pack.
type Part struct {
	Span
	Bytes int64
	Tail  *Tail // nil until its manifest has been read
}

// Tail is what a record says about the log up to its own revision.
type Tail struct {
	Mark Mark // the last one
	// Linked is the revision after which each part is known to continue the one before it.
	Linked int64
}

// Final is the last intact segment of a log.
type Final struct {
	Lineage string
	Last    int64
	Mark    Mark
}

// Mark says that a cluster had a revision at one moment between From and At. The zero value says nothing.
type Mark struct {
	Revision int64
	At, From time.Time
}

// Records is what the archiver and pruning have stored beside the logs.
type Records struct {
	Idles  []Idle           // the present one last
	Pruned map[string]int64 // by lineage, the revision up to which its log was pruned
}

// Idle says that a log had reached a revision, and until when the cluster stayed there. That time can be zero.
type Idle struct {
	Lineage string
	Tail
}

// Tag returns what stands for a lineage in the names of its log.
func Tag(lineage string) string {
	sum := sha256.Sum256([]byte(lineage))
	return hex.EncodeToString(sum[:4])
}

// Join sets Spans. After a fork, the log continues only from a later base, because a restore refuses a base whose last change
// has two versions. The first such base has the revision fork.Last+1, so its log begins with fork.Last+2.
func (l *Log) Join() {
	l.Spans = joinParts(l.Parts, l.Restarts)
	for _, fork := range l.Forks {
		var left []Span
		for _, s := range l.Spans {
			left = append(left, Span{s.First, min(s.Last, fork.First-1)}, Span{max(s.First, fork.Last+2), s.Last})
		}
		l.Spans = slices.DeleteFunc(left, func(s Span) bool { return s.First > s.Last })
	}
}

// joinParts joins parts that touch or overlap, except where the log begins anew after one of some revisions.
func joinParts(parts []Part, restarts []int64) (all []Span) {
	for _, p := range parts {
		if len(all) == 0 || !all[len(all)-1].isContinuedBy(p, restarts) {
			all = append(all, p.Span)
			continue
		}
		last := &all[len(all)-1]
		last.Last = max(last.Last, p.Last)
	}
	return all
}

// isContinuedBy reports whether a part overlaps the span, or follows it directly without beginning anew.
func (s Span) isContinuedBy(p Part, restarts []int64) bool {
	if p.First == s.Last+1 {
		return !slices.Contains(restarts, s.Last)
	}
	return p.First <= s.Last
}

// reach returns the last revision to which the log leads from a backup. Windows, ends, routes and pruning all depend on this
// answer. A log is only applied to its own lineage.
func (b *Backup) reach() int64 {
	if log := b.log(); log != nil {
		for _, s := range log.Spans {
			if s.Has(b.Latest+1) && !log.isOtherHistory(b, s.Last) {
				return s.Last
			}
		}
	}
	return b.Latest
}

// isOtherHistory reports whether the part that ends at a revision belongs to the other side of a fork before a backup.
//
// After a rollback that the archiver has missed, one log has the segments of both sides, and the abandoned side may have the
// higher revisions. By their names, its segments continue a backup of the new side. Their times show that they do not: they had
// passed the revision of the backup before it was taken.
func (l *Log) isOtherHistory(b *Backup, last int64) bool {
	return l.forkIn(Span{1, b.Latest}) > 0 && l.isAheadOf(b, last)
}

// isAheadOf reports whether the part that ends at a revision had a later one than a backup before that backup began.
func (l *Log) isAheadOf(b *Backup, last int64) bool {
	p := l.lastPart(Span{last, last})
	if p == nil || p.Tail == nil {
		return false
	}
	return p.Tail.Mark.Revision > b.Latest && p.Tail.Mark.At.Before(b.Created)
}

// lastPart returns the part that reaches furthest among those that end in a span, or nil.
func (l *Log) lastPart(s Span) (last *Part) {
	for i, p := range l.Parts {
		if s.Has(p.Last) && (last == nil || p.Last > last.Last) {
			last = &l.Parts[i]
		}
	}
	return last
}

// isCutRightAfter reports whether a cut deletes the part that ends with a revision, and keeps the one that begins after it.
func (l *Log) isCutRightAfter(revision, before int64) bool {
	i := slices.IndexFunc(l.Parts, func(p Part) bool { return p.Last >= before })
	return i >= 0 && l.Parts[i].First == revision+1 && l.lastPart(Span{revision, revision}) != nil
}

// forkIn returns the first revision of the first fork that affects a span, or 0. A fork also affects the revision after it, see Join.
func (l *Log) forkIn(s Span) int64 {
	for _, fork := range l.Forks {
		if max(fork.First, s.First) <= min(fork.Last+1, s.Last) {
			return fork.First
		}
	}
	return 0
}

// storedAfter returns the last revision of the log if it is after one that can be restored, else 0. A lost part only counts if
// it is the next one, because anyone may have stored an unsigned one.
func (l *Log) storedAfter(restorable int64) (end int64) {
	if p := l.lastPart(Span{restorable + 1, toEnd}); p != nil {
		end = p.Last
	}
	for _, lost := range l.Lost {
		if lost.Has(restorable + 1) {
			end = max(end, lost.Last)
		}
	}
	return end
}

// hasAny reports whether the log may have one of the revisions from one up to before another.
func (l *Log) hasAny(first, before int64) bool {
	return slices.ContainsFunc(slices.Concat(l.Spans, l.Lost), func(s Span) bool { return max(s.First, first) <= min(s.Last, before-1) })
}

// idleAt returns the record that says how long the log of a lineage has ended at a revision, or nil.
func (r *Records) idleAt(lineage string, last int64) *Tail {
	for _, i := range slices.Backward(r.Idles) {
		if i.Lineage == lineage && i.Mark.Revision == last && !i.Mark.At.IsZero() {
			return &i.Tail
		}
	}
	return nil
}

// idleEnds returns the revision that a lineage has in the present record, and its highest one in the earlier ones. Both can be 0.
func (r *Records) idleEnds(lineage string) (present, earlier int64) {
	for n, i := range r.Idles {
		switch {
		case i.Lineage != lineage:
		case n == len(r.Idles)-1:
			present = i.Mark.Revision
		default:
			earlier = max(earlier, i.Mark.Revision)
		}
	}
	return present, earlier
}
