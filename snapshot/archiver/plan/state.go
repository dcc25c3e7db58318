// Package plan decides what an archiver does next, and why it takes a base. Next is a pure function: it has no cluster, no
// store, no clock and no wording. Package snapshot/archiver observes and acts, and its comment has the table of transitions.
package plan

import "time"

// Phase is what a run is doing.
type Phase int

// The phases. A run is active from NeedsBase on.
const (
	Starting       Phase = iota // it asks for the lock
	Standby                     // another run holds the lock
	FindingEnd                  // it holds the lock, and looks for the end of the log
	NeedsBase                   // no log can be continued
	AtBase                      // the log ends with a base that this run has just saved
	CatchingUp                  // it reads the missing changes from a new base
	Following                   // it reads the changes with a watch
	Reconnecting                // like Following, but a backup of another history may have been saved while nobody watched
	WaitingForRoom              // the spool is full
)

// IsActive reports whether a run in this phase archives the cluster.
func (p Phase) IsActive() bool { return p >= NeedsBase }

// Settings are the options that decisions depend on.
type Settings struct {
	Once       bool
	MaxBacklog int64
	BaseEvery  time.Duration
}

// State is all that Next remembers.
type State struct {
	Settings
	Phase Phase
	Need  Reason // all open reasons for a base
	Stray string // name of the backup of StrayBase or StrayBackup
	Gaps  int    // of this run

	lostUpTo int64  // end of the segments that were lost since the last base was started
	caughtUp string // name of the last base for CatchUp; it never requires another one
}

// New returns the state with which a run begins.
func New(settings Settings) State { return State{Settings: settings, Need: NoLog} }

// Task is a kind of Action.
type Task int

// The tasks.
const (
	Nothing    Task = iota
	BeginLog        // save a base, and begin a new part of the log after it
	CatchUp         // save a base, and continue the log with the changes in it
	SaveBeside      // save a base while the log continues
	Watch           // continue the log with a watch
	EndWatch        // end the watch, if there is one
	AwaitRoom       // wait for the upload of the spool
	Pause           // wait until the next base is allowed
	ReportGap       // tell the user that changes are lost
	Finish          // end a single run
)

// Action is what a run does next.
type Action struct {
	Do  Task
	Why Reason // the main one, for a base or a gap
	// FromOwnBase means that CatchUp or Watch begins in the phase AtBase, so the cluster is known to continue the log.
	FromOwnBase bool
}
