package plan

// Reason says why an archiver takes a base. Several reasons form a set.
type Reason uint32

// The reasons, the most important first.
const (
	// No log can be continued, so a new part begins after the base.
	NoLog        Reason = 1 << iota // the repository has neither a log nor a backup
	DamagedEnd                      // the last segment is unusable
	OtherHistory                    // the cluster was restored or rolled back
	Compacted                       // the cluster no longer has the end of the log
	NoSegment                       // the changes after the last base were never stored
	Unproven                        // nothing proves that the cluster continues the last backup

	// The log continues, but only after the base, because a rollback may have gone unnoticed.
	Incomparable // the hash of the last transaction is unknown
	StrayBase    // the log does not lead to the latest backup, which an archiver has saved
	StrayBackup  // the log does not lead to the latest backup, which is an ordinary one

	// The log continues meanwhile, but not everybody could restore it correctly from the last base.
	Gap             // changes are lost, and no base follows them yet
	Postponed       // a base that should have come first has failed
	Unlocked        // the last base can be deleted before new segments
	OtherRecipients // a recipient cannot decrypt the archive
	WrongTimes      // a wrong clock has dated the log
	WasCorrupt      // the last base may come from a member with wrong data
	DamagedLog      // a merge has found damage after the last base
	OtherLineage    // restores begin with a backup to which the log is not applied
	Unsigned        // readers who trust this run refuse the last base
	Overlap         // segments with the same revisions cannot be compared

	// These follow from an observation, so State.Need never has them.
	Backlog  // a watch of so many changes would slow the cluster down
	NoBase   // the log has no base in its lineage
	OldBase  // see Settings.BaseEvery
	LargeLog // a new base is quicker to restore
	NewUsers // the log does not contain users and roles
)

// Sets of reasons.
const (
	// NoEnd are those after which no earlier log matters.
	NoEnd = NoLog | DamagedEnd | OtherHistory
	// SkipsChanges are those after which the next base shows how many changes are lost.
	SkipsChanges = Compacted | NoSegment
	// EndsLog are those of the phase NeedsBase.
	EndsLog = NoEnd | SkipsChanges | Unproven

	losesChanges = DamagedEnd | OtherHistory | SkipsChanges | Gap
	delaysLog    = Incomparable | StrayBase | StrayBackup
	besideLog    = Gap | Postponed | Unlocked | OtherRecipients | WrongTimes | WasCorrupt | DamagedLog | OtherLineage | Unsigned | Overlap
)

// Has reports whether r contains one of some reasons.
func (r Reason) Has(some Reason) bool { return r&some != 0 }

// Requires reports whether no earlier base and the log can replace the base of a task, so that pruning must keep it. That is not
// so for StrayBackup: pruning doubts an ordinary backup by itself.
func (r Reason) Requires(task Task) bool {
	return r.Has(besideLog) || (task == CatchUp && r.Has(Incomparable|StrayBase))
}

// mainOf returns the most important of some reasons in r, which is the lowest bit.
func (r Reason) mainOf(some Reason) Reason {
	r &= some
	return r & -r
}
