package job

import (
	"io"
	"slices"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// describeChange says what has happened to the job, or what would.
func describeChange(c jobs.Change, isDryRun bool) string {
	switch {
	case c.Action == jobs.ActionFailed:
		return "FAILED: " + c.Error
	case c.Action == jobs.ActionUnlisted:
		return "installed, but not in " + scheduler.JobsFile + ", so each run fails"
	case c.Changed && isDryRun:
		return "would be " + string(c.Action)
	case c.Tested:
		return string(c.Action) + "; a test run has succeeded"
	}
	return string(c.Action)
}

func applyResult(d jobs.Directory, r *jobs.Application) output.Result {
	needsAttention := func(c jobs.Change) bool { return c.Action == jobs.ActionFailed || c.Action == jobs.ActionUnlisted }
	return output.Result{
		JSON: r, Routine: !r.DryRun && !slices.ContainsFunc(r.Jobs, needsAttention),
		Table: func() (header []string, rows [][]string) {
			for _, c := range r.Jobs {
				rows = append(rows, []string{c.Name, describeChange(c, r.DryRun)})
			}
			return []string{"name", "result"}, rows
		},
		Simple: func(w io.Writer) {
			if len(r.Jobs) == 0 {
				output.Text(w, 2, r.File+" is missing or has no job; copy it from another node, or add a job with job set")
			}
			for _, c := range r.Jobs {
				writeChange(w, d, c, r.DryRun)
			}
		},
	}
}

// sharedChatResult is the result of job set without a name.
func sharedChatResult(d jobs.Directory, r *jobs.Application) output.Result {
	result := applyResult(d, r)
	result.Simple = func(w io.Writer) {
		switch {
		case !r.Changed:
			output.Text(w, 2, "The chat of all jobs is unchanged")
		case r.DryRun:
			output.Text(w, 2, "Would apply the chat setting of all jobs")
		default:
			output.Lead(w, 2, output.Good, "Applied ", "the chat setting of all jobs")
		}
		for _, c := range r.Jobs {
			writeChange(w, d, c, r.DryRun)
		}
	}
	return result
}

func writeChange(w io.Writer, d jobs.Directory, c jobs.Change, isDryRun bool) {
	tone, next := output.Neutral, c.Next
	switch c.Action {
	case jobs.ActionFailed:
		tone = output.Warning
	case jobs.ActionUnlisted:
		tone, next = output.Warning, "add it to the file again, or remove it:"+d.Command("remove", c.Name)
	}
	output.Lead(w, 2, tone, c.Name+": ", describeChange(c, isDryRun))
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
