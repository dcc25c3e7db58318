// Package timeline says what the backups and change logs of one cluster ID mean: which of them have one history, which
// backup is the latest, where the log ends, which backups lead to a moment, and what pruning must keep.
//
// It has no store, no clock and no wording. It works on the facts that have been read so far, and its Need methods name
// those that a question still lacks.
package timeline

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Facts is what is known about one cluster ID.
type Facts struct {
	Backups []*Backup // that were read, in any order
	Listed  []string  // names of all backups, oldest first
	Logs    []*Log
}

// Backup is a backup that was read. If its manifest is unusable, only its name and its times are set.
type Backup struct {
	ID   int // the caller's
	Name string

	Known  bool // its manifest is valid
	Unread bool // something of it could not be read, so it may be better or worse than it looks
	Intact bool // no damage is known
	Quorum bool

	// Lineage is shared by backups that are proven to have one history. The other fields are as in a manifest.
	Lineage                   string
	Joined, Apart, Supersedes []string
	UndisputedSince           string
	FromArchiver, Required    bool

	// Its revision lies between Earliest and Latest. The cluster had at most revision Reached when the backup was
	// complete; 0 means that this is unknown.
	Earliest, Latest, Reached int64
	RaftIndex                 uint64 // 0 if it is unknown, or if the revision is not exact
	Keys                      *Keys  // nil without a fingerprint

	Host               string    // whose clock has given the times
	Created, Completed time.Time // by that clock
	Order              time.Time // Created, or a later time that the writer has chosen because a clock was wrong
	Arrived            time.Time // by the clock of the store, zero if it is unknown

	lineage *lineage
}

// IsUsable reports whether a backup can be restored. One without quorum only counts with anyQuorum.
func (b *Backup) IsUsable(anyQuorum bool) bool { return b.Intact && (b.Quorum || anyQuorum) }

func (b *Backup) isGood() bool { return b.IsUsable(false) }

// IsDamaged reports whether a backup is unusable for another reason than a missing quorum.
func (b *Backup) IsDamaged() bool { return !b.Intact && (b.Quorum || !b.Known) }

// IsOlder reports whether a backup is certainly older than another one. Without a manifest, only its second is known.
func (b *Backup) IsOlder(other *Backup) bool {
	if !b.Known {
		return b.Created.Unix() < other.Created.Unix()
	}
	return b.Order.Before(other.Order)
}

// clipped returns a time of the backup, or its arrival if that shows that the clock of its writer was ahead.
func (b *Backup) clipped(t time.Time) time.Time {
	if arrived := b.Arrived.Add(time.Second); !b.Arrived.IsZero() && arrived.Before(t) { // a store may omit fractions
		return arrived
	}
	return t
}

// Differences between clocks that prove nothing.
const (
	// HostSkew is the largest accepted difference between the clocks of two machines.
	HostSkew = 5 * time.Minute
	// LogSkew is the largest one between an archiver and its store.
	LogSkew = time.Minute
)

// precedes reports whether a backup was certainly complete before another one began.
func (b *Backup) precedes(next *Backup) bool {
	began, nextBegan := b.clipped(b.Order), next.clipped(next.Order)
	completed := b.clipped(b.Order.Add(b.Completed.Sub(b.Created)))
	if b.Host != next.Host {
		completed = completed.Add(HostSkew)
	}
	return began.Before(nextBegan) && !completed.After(nextBegan)
}

// Log is the change log of one lineage, as the names of its objects show it.
type Log struct {
	Tag    string // see Tag
	Spans  []Span // that have their data; sorted, with a gap between each two
	Last   int64  // the last revision that has a manifest
	Stored time.Time
	// Touched is Stored, or when the archiver has last confirmed that nothing has changed. Both are times of the store.
	Touched time.Time
	// End is nil until it has been read. Unread means that this has failed.
	End    *Mark
	Unread bool
}

// Span is a series of revisions without a gap.
type Span struct{ First, Last int64 }

// Mark says that a cluster had a revision at a time. The zero value says nothing.
type Mark struct {
	Revision int64
	At       time.Time
}

// Tag returns what stands for a lineage in the names of its log.
func Tag(lineage string) string {
	sum := sha256.Sum256([]byte(lineage))
	return hex.EncodeToString(sum[:4])
}

// reach returns the last revision to which the log leads from another one. l can be nil.
func (l *Log) reach(revision int64) int64 {
	if l != nil {
		for _, s := range l.Spans {
			if s.First <= revision+1 && revision < s.Last {
				return s.Last
			}
		}
	}
	return revision
}

// hasAny reports whether the log has one of the revisions from one up to before another.
func (l *Log) hasAny(first, before int64) bool {
	return slices.ContainsFunc(l.Spans, func(s Span) bool { return max(s.First, first) <= min(s.Last, before-1) })
}
