package job

import (
	"io"
	"slices"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// application is the result of job apply.
type application struct {
	File    string   `json:"file"` // the path of jobs.yaml
	DryRun  bool     `json:"dryRun"`
	Changed bool     `json:"changed"` // some job has changed, or would change without --dry-run
	Jobs    []change `json:"jobs"`
}

// action is what job apply has done with a job.
type action string

const (
	actionUnchanged action = "unchanged"
	actionInstalled action = "installed"
	actionUpdated   action = "updated"
	actionDisabled  action = "disabled"
	actionRemoved   action = "removed"
	actionUnlisted  action = "unlisted"
	actionFailed    action = "failed"
)

// change is what has become of one job.
type change struct {
	Name        string   `json:"name"`
	Action      action   `json:"action"` // unchanged, installed, updated, disabled, removed, unlisted (installed, but not in the file) or failed
	Changed     bool     `json:"changed"`
	Tested      bool     `json:"tested"`                // a test run has succeeded
	Differences []string `json:"differences,omitempty"` // in words, without the value of a secret
	Error       string   `json:"error,omitempty"`
	Next        string   `json:"next,omitempty"` // what to do about the error
}

// change returns the outcome of an installation, which is nil if it could not be planned.
func (in *Installation) change(name string) change {
	if in == nil {
		return change{Name: name}
	}
	c := change{Name: name, Action: actionUpdated, Changed: in.IsChanged(), Tested: in.IsTested, Differences: in.Differences}
	switch {
	case !c.Changed:
		c.Action = actionUnchanged
	case in.Schedule == scheduler.Off:
		c.Action = actionDisabled
	case !in.Existed():
		c.Action = actionInstalled
	}
	return c
}

// words says what has happened to the job, or what would.
func (c change) words(isDryRun bool) string {
	switch {
	case c.Action == actionFailed:
		return "FAILED: " + c.Error
	case c.Action == actionUnlisted:
		return "installed, but not in " + scheduler.JobsFile + ", so each run fails"
	case c.Changed && isDryRun:
		return "would be " + string(c.Action)
	case c.Tested:
		return string(c.Action) + "; a test run has succeeded"
	}
	return string(c.Action)
}

func (d Directory) applyResult(r *application) output.Result {
	needsAttention := func(c change) bool { return c.Action == actionFailed || c.Action == actionUnlisted }
	return output.Result{
		JSON: r, Routine: !r.DryRun && !slices.ContainsFunc(r.Jobs, needsAttention),
		Table: func() (header []string, rows [][]string) {
			for _, c := range r.Jobs {
				rows = append(rows, []string{c.Name, c.words(r.DryRun)})
			}
			return []string{"name", "result"}, rows
		},
		Simple: func(w io.Writer) {
			if len(r.Jobs) == 0 {
				output.Text(w, 2, r.File+" is missing or has no job")
			}
			for _, c := range r.Jobs {
				d.writeChange(w, c, r.DryRun)
			}
		},
	}
}

func (d Directory) writeChange(w io.Writer, c change, isDryRun bool) {
	tone, next := output.Neutral, c.Next
	switch c.Action {
	case actionFailed:
		tone = output.Warning
	case actionUnlisted:
		tone, next = output.Warning, "add it to the file again, or remove it:"+d.command("remove", c.Name)
	}
	output.Lead(w, 2, tone, c.Name+": ", c.words(isDryRun))
	writeDifferences(w, c.Differences)
	if next != "" {
		output.Advice(w, "next: ", next)
	}
}

func writeDifferences(w io.Writer, differences []string) {
	for _, difference := range differences {
		output.Lead(w, 4, output.Neutral, "  - ", difference)
	}
}
