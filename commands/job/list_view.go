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
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// verdict is what --strict adds to a result of job list.
type verdict struct {
	OK *bool `json:"ok,omitempty"` // only with --strict: the exit code is 0
}

// judgedReport is the result of job list NAME.
type judgedReport struct {
	verdict
	report
}

// listing is the result of job list.
type listing struct {
	verdict
	File string   `json:"file"` // the path of jobs.yaml, which may be missing
	Jobs []report `json:"jobs"`
}

func (d Directory) listResult(jobs []report, v verdict) output.Result {
	result := output.Result{
		JSON:     listing{verdict: v, File: d.path(scheduler.JobsFile), Jobs: jobs},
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
		return scheduler.StillRunning
	case failed, killed:
		return scheduler.FailedPrefix + r.Error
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
		notes = append([]note{{Text: "the last run failed: " + run.explain(run.Error)}}, notes...)
	}
	if run := r.LastRun; run != nil && run.Result == unknown {
		notes = append(notes, note{Text: "the result of the last run is unknown, because its record is empty or damaged", Next: "check whether the disk is full, and read the output of the job"})
	}
	if run := r.LastRun; run != nil && run.ChatError != "" {
		notes = append(notes, note{Text: "the message of the last run did not reach the chat: " + run.ChatError})
	}
	if run := r.LastRun; run != nil && run.PingError != "" {
		notes = append(notes, note{Text: "the ping of the last run was not delivered, so the alert may not work: " + run.PingError})
	}
	if r.ClearText && r.Status != statusOff && r.Status != statusInvalid {
		notes = append(notes, note{Text: "its backups are not encrypted"})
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
	bySource := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
		bySource[r.Sources[name]] = append(bySource[r.Sources[name]], name+"="+r.Settings[name])
	}
	var settings []string
	for _, source := range slices.Backward(slices.Sorted(maps.Keys(bySource))) { // jobs.yaml comes first
		settings = append(settings, strings.Join(bySource[source], " ")+" ("+source+")")
	}
	last, tries, next := r.withoutRun(), "", ""
	if r.LastRun != nil {
		last = output.Time(r.LastRun.Start) + ", " + r.LastRun.verdict()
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
		{"metrics", r.MetricsFile},
		{"output", r.Output},
		{"last run", last},
		{"tries", tries},
		{"next run", next},
	}, func(row []string) bool { return row[1] == "" })
}

func jobResult(r report, v verdict) output.Result {
	return output.Result{JSON: judgedReport{v, r}, Table: r.table, Simple: r.write}
}

func (r report) table() ([]string, [][]string) { return []string{"name", "value"}, r.rows() }

func (r report) write(w io.Writer) {
	const width = len("scheduler: ")
	for _, row := range r.rows() {
		output.Lead(w, width, output.Neutral, fmt.Sprintf("%-*s", width, row[0]+":"), row[1])
	}
	r.writeNotes(w)
}

// setReport is the result of job set.
type setReport struct {
	report
	DryRun      bool     `json:"dryRun"`
	Changed     bool     `json:"changed"`               // the job has changed, or would change without --dry-run
	Tested      bool     `json:"tested"`                // a test run has succeeded
	Differences []string `json:"differences,omitempty"` // in words, without the value of a secret
}

func setResult(r report, c change, isDryRun bool) output.Result {
	return output.Result{
		JSON:    setReport{report: r, DryRun: isDryRun, Changed: c.Changed, Tested: c.Tested, Differences: c.Differences},
		Routine: !isDryRun && r.Status == statusActive && len(r.Notes) == 0,
		Table:   r.table,
		Simple: func(w io.Writer) {
			switch {
			case isDryRun && c.Changed:
				output.Text(w, 2, "Job "+c.Name+" "+c.words(isDryRun))
				writeDifferences(w, c.Differences)
				return
			case c.Changed && c.Tested:
				output.Lead(w, 2, output.Good, "Installed ", "job "+c.Name+"; a test run has succeeded")
			case !c.Changed:
				output.Text(w, 2, "Job "+c.Name+" is "+c.words(isDryRun))
			}
			r.write(w)
		},
	}
}
