package job

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// listing is the result of job list.
type listing struct {
	File string   `json:"file"` // the path of jobs.yaml, which may be missing
	Jobs []report `json:"jobs"`
}

func (d Directory) listResult(jobs []report) output.Result {
	result := output.Result{
		JSON:     listing{File: d.path(backupjob.JobsFile), Jobs: jobs},
		WideOnly: []string{"scheduler"}, Widens: true, Optional: []string{"kind"},
		Table: func() (header []string, rows [][]string) {
			for _, r := range jobs {
				last, next := r.withoutRun(), "-"
				if r.LastRun != nil {
					last = r.LastRun.verdict() + " " + output.Age(max(0, d.a.Now().Sub(r.LastRun.Start))) + " ago"
				}
				if !r.NextRun.IsZero() {
					next = "in " + output.Age(max(0, r.NextRun.Sub(d.a.Now())))
				}
				rows = append(rows, []string{r.Name, cmp.Or(string(r.Kind), "-"), cmp.Or(r.Schedule, "-"), string(r.Status), last, next, cmp.Or(r.Scheduler, "-")})
			}
			return []string{"name", "kind", "schedule", "status", "last run", "next run", "scheduler"}, rows
		},
		After: func(w io.Writer) {
			for _, r := range jobs {
				r.writeNotes(w)
			}
		},
	}
	if len(jobs) == 0 {
		result.Simple = d.writeNoJobs
	}
	return result
}

func (d Directory) writeNoJobs(w io.Writer) {
	output.Text(w, 2, "No job is installed for "+d.path(""))
	next := "to set up backups:" + hint.Command("etcdkit", "snapshot", "init", "/var/backups/etcd/", "--schedule", "hourly")
	if !d.Machine.IsRoot {
		next = "to see the jobs of root, use sudo; " + next
	}
	output.Advice(w, "next: ", next)
}

// verdict returns the result in a word, in capitals if it is bad.
func (r *Run) verdict() string {
	if r.Result == failed || r.Result == killed {
		return strings.ToUpper(string(r.Result))
	}
	return cmp.Or(string(r.Result), "started")
}

// Sentence returns the result with its cause, in the words that snapshot init has for a timer. It is "" if it is unknown.
func (r *Run) Sentence() string {
	switch r.Result {
	case running:
		return backupjob.StillRunning
	case failed, killed:
		return backupjob.FailedPrefix + r.Error
	}
	return string(r.Result)
}

func (r report) withoutRun() string {
	if r.Managed {
		return "none yet"
	}
	return "unknown"
}

func (r report) writeNotes(w io.Writer) {
	notes := r.Notes
	if run := r.LastRun; run != nil && run.Error != "" && !slices.ContainsFunc(notes, func(n note) bool { return n.Text == run.Error }) {
		notes = append([]note{{Text: "the last run failed: " + run.Error}}, notes...)
	}
	for _, n := range notes {
		fmt.Fprintln(w)
		output.Lead(w, 2, output.Warning, r.Name+": ", n.Text)
		if n.Next != "" {
			output.Advice(w, "next: ", n.Next)
		}
	}
}

func (r report) rows() [][]string {
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		settings = append(settings, name+"="+r.Settings[name])
	}
	last, next := r.withoutRun(), ""
	if r.LastRun != nil {
		last = output.Time(r.LastRun.Start) + ", " + r.LastRun.verdict()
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
		{"settings", strings.Join(settings, " ")},
		{"metrics", r.MetricsFile},
		{"last run", last},
		{"next run", next},
	}, func(row []string) bool { return row[1] == "" })
}

func jobResult(r report, isTested bool) output.Result {
	return output.Result{
		JSON: r, Routine: isTested && len(r.Notes) == 0,
		Table: func() ([]string, [][]string) { return []string{"name", "value"}, r.rows() },
		Simple: func(w io.Writer) {
			if isTested {
				output.Lead(w, 2, output.Good, "Installed ", "job "+r.Name+"; a test run has succeeded")
			}
			const width = len("scheduler: ")
			for _, row := range r.rows() {
				output.Lead(w, width, output.Neutral, fmt.Sprintf("%-*s", width, row[0]+":"), row[1])
			}
			r.writeNotes(w)
		},
	}
}
