package plan

import (
	"time"

	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Observation is something that a run has seen or done. Each Behind is the revision of the cluster minus the last one of the log.
type Observation interface{ apply(*State) Action }

// Observations of the lock.
type (
	// LockBusy means that another run holds the lock.
	LockBusy struct{}
	// LockHeld means that this run may become active.
	LockHeld struct{}
	// LockEnded means that this run has lost the lock, or releases it.
	LockEnded struct{}
)

// Observations of the repository and the spool.
type (
	// EndFound says where the log ends.
	EndFound struct {
		At          timeline.Joint
		Behind      int64
		Damaged     bool // the last segment is unusable, so At does not consider it
		BeforeBase  bool // the latest backup has a later revision
		WasArchived bool // an archiver has saved that backup, or a pruned log has led to it
	}
	// EndKept means that the repository is away, but that the cluster continues what this run has archived with its last lock.
	EndKept struct{}
	// HashMissing means that the content of the last archived transaction is unknown.
	HashMissing struct{ Behind int64 }
	// LatestRead has the backup with which restores begin, or nil, and the end of the log.
	LatestRead struct {
		Backup *timeline.Backup
		End    timeline.Tip
	}
	// SegmentLost has the last revision of a segment that the spool has lost, and the revision of the latest base, or 0.
	SegmentLost struct{ Last, Base int64 }
	// Found has a reason for a base that a check or a failure has shown.
	Found struct{ Reason Reason }
	// Tick describes the latest base, and what has happened since.
	Tick struct {
		HasBase, UsersChanged bool
		Age                   time.Duration
		BaseBytes, LogBytes   int64
	}
)

// Observations of the cluster.
type (
	// Connected means that a member with quorum has answered.
	Connected struct {
		Behind    int64
		SpoolFull bool
		HasSaved  bool // this run has saved a base for BeginLog or CatchUp
		TooSoon   bool // for another such base
	}
	// Watching means that a watch begins.
	Watching struct{}
	// WatchFailed means that the watched member has failed.
	WatchFailed struct{}
)

// Observations of a base.
type (
	// BaseStarted precedes each base.
	BaseStarted struct{}
	// BaseSaved means that the base for a task is stored.
	BaseSaved struct {
		For      Task
		Name     string
		Revision int64
	}
	// CatchUpFailed means that the base for CatchUp was not stored.
	CatchUpFailed struct{}
	// CaughtUp means that the log has all changes of that base.
	CaughtUp struct{}
	// GapPassed means that changes before a new base are lost.
	GapPassed struct{}
	// LogBegun means that a new part of the log begins after a new base with this revision.
	LogBegun struct{ Revision int64 }
)
