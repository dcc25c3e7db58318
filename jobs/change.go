package jobs

import "github.com/etcdkit/etcdkit/jobs/scheduler"

// Application is the result of job apply.
type Application struct {
	File    string   `json:"file"` // the path of jobs.yaml
	DryRun  bool     `json:"dryRun"`
	Changed bool     `json:"changed"` // some job has changed, or would change without --dry-run
	Jobs    []Change `json:"jobs"`
}

// Action is what job apply has done with a job.
type Action string

// The actions of job apply.
const (
	ActionUnchanged Action = "unchanged"
	ActionInstalled Action = "installed"
	ActionUpdated   Action = "updated"
	ActionDisabled  Action = "disabled"
	ActionRemoved   Action = "removed"
	ActionUnlisted  Action = "unlisted"
	ActionFailed    Action = "failed"
)

// Change is what has become of one job.
type Change struct {
	Name        string   `json:"name"`
	Action      Action   `json:"action"` // unchanged, installed, updated, disabled, removed, unlisted (installed, but not in the file) or failed
	Changed     bool     `json:"changed"`
	Tested      bool     `json:"tested"`                // a test run has succeeded
	Differences []string `json:"differences,omitempty"` // in words, without the value of a secret
	Error       string   `json:"error,omitempty"`
	Next        string   `json:"next,omitempty"` // what to do about the error
}

// change returns the outcome of an installation, which is nil if it could not be planned.
func (in *Installation) change(name string) Change {
	if in == nil {
		return Change{Name: name}
	}
	c := Change{Name: name, Action: ActionUpdated, Changed: in.IsChanged(), Tested: in.IsTested, Differences: in.Differences}
	switch {
	case !c.Changed:
		c.Action = ActionUnchanged
	case in.Schedule == scheduler.Off:
		c.Action = ActionDisabled
	case !in.Existed():
		c.Action = ActionInstalled
	}
	return c
}
