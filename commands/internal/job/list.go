package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
	"github.com/etcdkit/etcdkit/internal/hint"
)

func newListCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgJob),
		Use:         "list [NAME]",
		Short:       "Show the jobs with their last and next runs",
		Long: `Shows each job with its schedule, its last result and its next run, and whether
it is installed and its scheduler runs. That includes the jobs of earlier
releases. With NAME, it also shows the settings, but never a ping URL.

Exit codes: 0 listed, also if a job has failed; 2 wrong usage, no such job, or
jobs.yaml cannot be used.`,
		Example: "  etcdkit job list\n  etcdkit job list backup -o json",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(inDirectory(a, func(ctx context.Context, d Directory, args []string) error {
			if len(args) > 0 {
				return d.show(ctx, args[0], false)
			}
			return d.list(ctx)
		})),
	}
}

// jobStatus says in a word whether a job will run.
type jobStatus string

const (
	statusActive       jobStatus = "active"
	statusOff          jobStatus = "off"
	statusNotInstalled jobStatus = "not installed"
	statusStopped      jobStatus = "stopped"
	statusInvalid      jobStatus = "invalid"
	statusUnknown      jobStatus = "unknown"
)

// report is one job.
type report struct {
	Name        string            `json:"name"`
	Kind        backupjob.Kind    `json:"kind,omitempty"`
	Status      jobStatus         `json:"status"`              // active, off, not installed, stopped (its scheduler), invalid (its settings) or unknown
	Schedule    string            `json:"schedule,omitempty"`  // that of the scheduler if the job is installed, else that of the file
	Scheduler   string            `json:"scheduler,omitempty"` // the timer, or the place with the cron line; missing unless the job is installed
	Managed     bool              `json:"managed"`             // false for a job that does not use jobs.yaml, such as one of an earlier release
	LastRun     *Run              `json:"lastRun,omitempty"`
	NextRun     time.Time         `json:"nextRun,omitzero"`
	Cluster     string            `json:"cluster,omitempty"`  // what selects it, in words
	Settings    map[string]string `json:"settings,omitempty"` // by flag, with the defaults; secrets are hidden
	MetricsFile string            `json:"metricsFile,omitempty"`
	Notes       []note            `json:"notes,omitempty"`
}

// note is something about a job that needs attention.
type note struct {
	Text string `json:"text"`
	Next string `json:"next,omitempty"` // what to do
}

func (r *report) note(text, next string) { r.Notes = append(r.Notes, note{Text: text, Next: next}) }

func (d Directory) list(ctx context.Context) error {
	file, fileErr := d.readJobs()
	names := slices.Concat(d.Machine.PossibleNames(ctx), d.Names())
	slices.Sort(names)
	jobs := []report{}
	for _, name := range slices.Compact(names) {
		if r, exists := d.describe(ctx, file, name); exists {
			jobs = append(jobs, r)
		}
	}
	if fileErr != nil && len(jobs) == 0 {
		return fileErr
	}
	return errors.Join(d.a.Print(d.listResult(jobs)), fileErr)
}

func (d Directory) show(ctx context.Context, name string, isTested bool) error {
	file, fileErr := d.readJobs()
	r, exists := d.describe(ctx, file, name)
	if !exists {
		return cmp.Or(fileErr, d.unknownJob(name))
	}
	return errors.Join(d.a.Print(jobResult(r, isTested)), fileErr)
}

// describe joins what the file and the scheduler say about a job. file is nil if it cannot be used.
func (d Directory) describe(ctx context.Context, file *jobfile.File, name string) (r report, exists bool) {
	isInFile := file != nil && file.Has(name)
	r = report{Name: name, Status: statusInvalid, Managed: true}
	if err := jobfile.CheckName(name); err != nil {
		r.note(err.Error(), "rename it in "+d.path(backupjob.JobsFile))
		return r, isInFile
	}
	scheduler, status, err := d.locate(ctx, d.job(name))
	isInstalled := status.Schedule != backupjob.Off
	r.Kind, _ = kindOf(name, nil)
	r.LastRun = d.LastRun(name, status)
	switch {
	case err != nil && !errors.Is(err, backupjob.ErrNoScheduler):
		r.Status = statusUnknown
		r.note("cannot ask the scheduler: "+err.Error(), hint.Of(err))
	case isInstalled:
		r.addScheduler(scheduler.Name(), status)
	default:
		r.Status = statusNotInstalled
	}
	exists = isInFile || isInstalled || (r.Status == statusUnknown && name == backupjob.Main)
	switch {
	case !r.Managed:
		r.note("it does not use "+backupjob.JobsFile+"; its settings are in "+strings.Replace(r.Scheduler, ".timer", ".service", 1),
			"it goes on as it is. To take it over:"+d.command("set", name))
	case isInFile:
		d.addSettings(&r, file, status)
	case isInstalled && file == nil:
		r.Status = statusInvalid
	case isInstalled:
		r.Status = statusInvalid
		r.note("each run fails, because the job is not in "+file.Path, "add it there again, or remove it:"+d.command("remove", name))
	}
	return r, exists
}

func (r *report) addScheduler(name string, status backupjob.Status) {
	r.Status = statusActive
	r.Scheduler = name
	r.Schedule = cmp.Or(status.Schedule.String(), status.Times)
	r.Managed = status.Form == backupjob.Managed
	r.NextRun = status.Next.UTC()
	if status.Problem != "" {
		r.Status = statusStopped
		next := "start the cron service of this machine"
		if status.RecordsRuns {
			next = "start the timer with systemctl, or run job set"
		}
		r.note("the job will not run, because "+status.Problem, next)
	}
	if status.Twice != "" {
		r.note("both "+name+" and "+status.Twice+" run the job", "delete the cron line, or disable the timer")
	}
}

func (d Directory) addSettings(r *report, file *jobfile.File, status backupjob.Status) {
	s, err := d.resolve(file, r.Name, nil)
	r.Kind = s.kind
	if r.Scheduler == "" || status.Has(s.schedule) {
		r.Schedule = s.schedule.String()
	}
	install := "install what the file says:" + d.command("set", r.Name)
	switch {
	case err != nil: // no setting is shown, because one with a mistyped name may be a secret
		r.Status = statusInvalid
		r.note(err.Error(), hint.Of(err))
		return
	case r.Status == statusNotInstalled && s.schedule == backupjob.Off:
		r.Status = statusOff
	case r.Status == statusNotInstalled:
		r.note("no scheduler of this machine runs the job", install)
	case r.Scheduler != "" && !status.Has(s.schedule):
		if status.RecordsRuns {
			install = "a drop-in of your own for the timer wins. If you have none, " + install
		}
		r.note(fmt.Sprintf("%s says %q, but %s says %q", backupjob.JobsFile, s.schedule, r.Scheduler, r.Schedule), install)
	}
	if s.kind.UsesCluster() {
		r.Cluster = cmp.Or(s.cluster(), "the etcd of this machine")
	}
	r.MetricsFile = d.Machine.MetricsFile(d.job(r.Name))
	r.Settings = map[string]string{}
	for name, values := range s.values {
		switch {
		case config.Secret(name):
			r.Settings[name] = "(hidden)"
		case name != jobfile.KeyKind && name != jobfile.KeySchedule:
			r.Settings[name] = strings.Join(values, ",")
		}
	}
}
