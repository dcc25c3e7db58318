package job

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// verdict is what --strict adds to a result of job list.
type verdict struct {
	OK *bool `json:"ok,omitempty"` // only with --strict: the exit code is 0
}

// judgedReport is the result of job list NAME.
type judgedReport struct {
	verdict
	jobs.Report
}

// listing is the result of job list.
type listing struct {
	verdict
	File string        `json:"file"` // the path of jobs.yaml, which may be missing
	Jobs []jobs.Report `json:"jobs"`
}

func listResult(d jobs.Directory, reports []jobs.Report, v verdict) output.Result {
	result := output.Result{
		JSON:     listing{verdict: v, File: d.Path(scheduler.JobsFile), Jobs: reports},
		WideOnly: []string{"scheduler"}, Widens: true, Optional: []string{"kind", "next run", "schedule"},
		Table: func() (header []string, rows [][]string) {
			for _, r := range reports {
				last, next := cmp.Or(withoutRun(r), "-"), "-"
				if r.LastRun != nil {
					last = shownResult(r.LastRun) + " " + output.Age(max(0, d.Now().Sub(r.LastRun.Start))) + " ago"
				} else if !r.LastTest.IsZero() {
					last = "tested " + output.Age(max(0, d.Now().Sub(r.LastTest))) + " ago"
				}
				if !r.NextRun.IsZero() {
					next = "in " + output.Age(max(0, r.NextRun.Sub(d.Now())))
				}
				rows = append(rows, []string{
					r.Name, cmp.Or(string(r.Kind), "-"), cmp.Or(r.Schedule, "-"), string(r.Status), last, next, describeAlerts(r),
					cmp.Or(r.ClusterName(), "-"), cmp.Or(r.Repository, "-"), cmp.Or(r.Scheduler, "-"),
				})
			}
			return []string{"name", "kind", "schedule", "status", "last run", "next run", "alert", "cluster", "repository", "scheduler"}, rows
		},
		After: func(w io.Writer) {
			for _, r := range reports {
				writeNotes(w, r)
			}
		},
	}
	if len(reports) == 0 {
		result.Simple = func(w io.Writer) { writeNoJobs(w, d) }
	}
	return result
}

func writeNoJobs(w io.Writer, d jobs.Directory) {
	output.Text(w, 2, "No job is installed for "+d.Path(""))
	next := "to set up backups:" + hint.Command("etcdkit", "snapshot", "init", "/var/backups/etcd/", "--schedule", "hourly")
	if d.Machine.IsRoot {
		next = "if another node of the cluster has jobs, copy them:" + hint.Command("scp", "-rp", "root@OTHER_NODE:/etc/etcdkit", "/etc/") +
			hint.Command("etcdkit", "job", "apply") + "\notherwise, " + next
	} else {
		next = "to see the jobs of root, use sudo; " + next
	}
	output.Advice(w, "next: ", next)
}

// shownResult returns the result of a run in a word, in capitals if it is bad.
func shownResult(r *jobs.Run) string {
	if r.Result == jobs.Failed || r.Result == jobs.Killed {
		return strings.ToUpper(string(r.Result))
	}
	return cmp.Or(string(r.Result), "started")
}

// describeAlerts cannot tell for a job outside jobs.yaml, whose own command may call a URL.
func describeAlerts(r jobs.Report) string {
	if r.Alerts == nil {
		return "unknown"
	}
	return cmp.Or(strings.Join(r.Alerts, ","), "none")
}

// withoutRun returns "" for a job that is off, because its runs are deleted.
func withoutRun(r jobs.Report) string {
	switch {
	case !r.Managed:
		return "unknown"
	case r.Status == jobs.StatusOff:
		return ""
	}
	return "none yet"
}

func writeNotes(w io.Writer, r jobs.Report) {
	notes := r.Notes
	if run := r.LastRun; run != nil && run.Error != "" && !slices.ContainsFunc(notes, func(n jobs.Note) bool { return n.Text == run.Error }) {
		notes = append([]jobs.Note{{Text: "the last run failed: " + run.Explain(run.Error)}}, notes...)
	}
	if run := r.LastRun; run != nil && run.Result == jobs.Unknown {
		notes = append(notes, jobs.Note{Text: "the result of the last run is unknown, because its record is empty or damaged", Next: "check whether the disk is full, and read the output of the job"})
	}
	if run := r.LastRun; run != nil && run.ChatError != "" {
		notes = append(notes, jobs.Note{Text: "the message of the last run did not reach the chat: " + run.ChatError})
	}
	if run := r.LastRun; run != nil && run.PingError != "" {
		notes = append(notes, jobs.Note{Text: "the ping of the last run was not delivered, so the alert may not work: " + run.PingError})
	}
	if r.ClearText && r.Status != jobs.StatusOff && r.Status != jobs.StatusInvalid {
		notes = append(notes, jobs.Note{Text: "its backups are not encrypted"})
	}
	for _, n := range notes {
		fmt.Fprintln(w)
		output.Lead(w, 2, output.Warning, r.Name+": ", n.Text)
		if n.Next != "" {
			output.Advice(w, "next: ", n.Next)
		}
	}
}

func jobRows(r jobs.Report) [][]string {
	bySource := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		bySource[r.Sources[name]] = append(bySource[r.Sources[name]], name+"="+r.Settings[name])
	}
	var settings []string
	for _, source := range slices.Backward(slices.Sorted(maps.Keys(bySource))) { // jobs.yaml comes first
		settings = append(settings, strings.Join(bySource[source], " ")+" ("+source+")")
	}
	last, tries, next := withoutRun(r), "", ""
	if r.LastRun != nil {
		last = output.Time(r.LastRun.Start) + ", " + shownResult(r.LastRun)
	} else if !r.LastTest.IsZero() {
		last = output.Time(r.LastTest) + ", a test run has succeeded"
	}
	if r.LastRun != nil && r.LastRun.Tries > 0 {
		tries = fmt.Sprintf("%d; the last reason to try again: %s", r.LastRun.Tries, r.LastRun.RetryCause)
	}
	if !r.NextRun.IsZero() {
		next = output.Time(r.NextRun)
	}
	return slices.DeleteFunc([][]string{
		{"kind", string(r.Kind)},
		{"status", string(r.Status)},
		{"schedule", r.Schedule},
		{"scheduler", r.Scheduler},
		{"cluster", r.Cluster},
		{"settings", strings.Join(settings, "; ")},
		{"alert", describeAlerts(r)},
		{"metrics", r.MetricsFile},
		{"output", r.Output},
		{"last run", last},
		{"tries", tries},
		{"next run", next},
	}, func(row []string) bool { return row[1] == "" })
}

func jobResult(r jobs.Report, v verdict) output.Result {
	return output.Result{JSON: judgedReport{v, r}, Table: jobTable(r), Simple: func(w io.Writer) {
		writeRows(w, jobRows(r))
		writeNotes(w, r)
	}}
}

func jobTable(r jobs.Report) func() ([]string, [][]string) {
	return func() ([]string, [][]string) { return []string{"name", "value"}, jobRows(r) }
}

func writeRows(w io.Writer, rows [][]string) {
	const width = len("scheduler: ")
	for _, row := range rows {
		output.Lead(w, width, output.Neutral, fmt.Sprintf("%-*s", width, row[0]+":"), row[1])
	}
}

// setReport is the result of job set.
type setReport struct {
	jobs.Report
	DryRun      bool     `json:"dryRun"`
	Changed     bool     `json:"changed"`               // the job has changed, or would change without --dry-run
	Tested      bool     `json:"tested"`                // a test run has succeeded
	Differences []string `json:"differences,omitempty"` // in words, without the value of a secret
}

func setResult(d jobs.Directory, r jobs.Report, c jobs.Change, isDryRun bool) output.Result {
	return output.Result{
		JSON:    setReport{Report: r, DryRun: isDryRun, Changed: c.Changed, Tested: c.Tested, Differences: c.Differences},
		Routine: !isDryRun && r.Status == jobs.StatusActive && len(r.Notes) == 0,
		Table:   jobTable(r),
		Simple: func(w io.Writer) {
			writeChange(w, d, c, isDryRun)
			if isDryRun && c.Changed { // the report is that of the old job
				return
			}
			if c.Action == jobs.ActionInstalled {
				writeRows(w, slices.DeleteFunc(jobRows(r), func(row []string) bool {
					return !slices.Contains([]string{"cluster", "scheduler", "alert", "next run"}, row[0])
				}))
			}
			writeNotes(w, r)
		},
	}
}
