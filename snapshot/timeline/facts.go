package timeline

import "time"

// Facts is what is known about one cluster ID.
type Facts struct {
	Backups   []*Backup // that were read, in any order
	Listed    []string  // names of all backups, oldest first
	WithFiles []string  // those of them that have an object with files
	Logs      []*Log
	Records   *Records // nil until they have been read
	// LastLogged is the highest revision in the name of any object of a log, even one without a manifest.
	LastLogged int64
	Relisted   bool // the logs were listed again after the Records were read
	Succession SuccessionFacts
}

// TestLabel marks a backup that was taken only to test the settings of a job. No retention rule counts it, so it displaces
// no other backup, and it is deleted when a newer one exists.
const TestLabel = "etcdkit/test"

// Backup is a backup that was read. If its manifest is unusable, only its name and its times are set.
type Backup struct {
	ID      int // the caller's
	Name    string
	Cluster string

	Known  bool // its manifest is valid
	Unread bool // something of it could not be read, so it may be better or worse than it looks
	Intact bool // no damage is known
	Quorum bool
	// Offline means that its manifest is in an archive tier. That lasts, so the pruning of others does not wait for it.
	Offline bool

	// Lineage is shared by backups that are proven to have one history.
	Lineage string
	// Joined are the lineages that the writer has proven to have this history, and Apart those that it has found to contradict it.
	// Supersedes are those that an operator has given up.
	Joined, Apart, Supersedes []string
	Overtaken                 string // the lineage whose writes it is proven to lack, although its revision is not lower
	UndisputedSince           string // see Timeline.UndisputedSince
	FromArchiver              bool
	Required                  bool // no earlier base and the log can replace it, for example because of new encryption keys
	FirstBase                 bool // the archiver found neither a log nor a gap before it
	Unproven                  bool // its lineage may continue an earlier one
	Bytes                     int64

	// Its revision lies between Earliest and Latest. The cluster had at most revision Reached when the backup was
	// complete; 0 means that this is unknown.
	Earliest, Latest, Reached int64
	Oldest                    int64  // the first revision that can be restored from it, 0 if that is unknown
	RaftIndex                 uint64 // 0 if it is unknown, or if the revision is not exact
	Keys                      *Keys  // nil without a fingerprint

	Destroyed []DestroyedValue

	Files  Files
	OfNode bool // its files include those of a distribution

	Member, Address string // the ID of the member that was saved, and where it was reached

	Host               string    // whose clock has given the times
	Created, Completed time.Time // by that clock
	Order              time.Time // Created, or a later time that the writer has chosen because a clock was wrong
	Arrived            time.Time // by the clock of the store, zero if it is unknown
	DataArrived        time.Time // the same for its data

	group *lineageGroup // its Lineage and the lineages joined with it; nil without a valid manifest
}

// isUsable reports whether a backup can be restored. One without quorum only counts with anyQuorum.
func (b *Backup) isUsable(anyQuorum bool) bool { return b.Intact && (b.Quorum || anyQuorum) }

func (b *Backup) isGood() bool { return b.isUsable(false) }

func (b *Backup) isLaterBase() bool { return b.FromArchiver && !b.FirstBase }

// IsDamaged reports whether a backup is unusable for another reason than a missing quorum.
func (b *Backup) IsDamaged() bool { return !b.Intact && (b.Quorum || !b.Known) }

// isOlder reports whether a backup is certainly older than another one. Without a manifest, only its second is known.
func (b *Backup) isOlder(other *Backup) bool {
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

// savedAt returns when a backup was saved, as well as that is known. A clock that is behind makes Created too early. One backup
// from next year puts the Order of all later ones into that year, and only their arrival corrects this.
func (b *Backup) savedAt() time.Time {
	if at := b.clipped(b.Order); at.After(b.Created) {
		return at
	}
	return b.Created
}

// IsTimeConfirmed reports whether the store has received the data while the writer says that it was saving. Some stores give an
// object the time at which its upload began, and others that at which it ended.
func (b *Backup) IsTimeConfirmed() bool {
	return b.DataArrived.After(b.Created.Add(-LogSkew)) && b.DataArrived.Before(b.Completed.Add(LogSkew))
}

// Differences between clocks that prove nothing.
const (
	// HostSkew is the largest accepted difference between the clocks of two machines.
	HostSkew = 5 * time.Minute
	// LogSkew is the largest one between an archiver and its store.
	LogSkew = time.Minute
)

// precedes reports whether a backup was certainly complete before another one began.
//
// Only then can a lower revision in the next one prove a rollback. Two saves that overlap may get their snapshots in either
// order, and so may two hosts whose clocks differ by up to HostSkew.
func (b *Backup) precedes(next *Backup) bool {
	began, nextBegan := b.clipped(b.Order), next.clipped(next.Order)
	completed := b.clipped(b.Order.Add(b.Completed.Sub(b.Created)))
	if b.Host != next.Host {
		completed = completed.Add(HostSkew)
	}
	return began.Before(nextBegan) && !completed.After(nextBegan)
}

// causesDoubt reports whether pruning waits until the backup can be read.
func (b *Backup) causesDoubt() bool { return b.Unread && !b.Offline }
