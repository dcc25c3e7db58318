package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Works reports whether the job is off, or will run and has had no failure.
func (r Report) Works() bool {
	switch run := r.LastRun; {
	case r.FailedApply != nil:
		return false
	case r.Status == StatusOff:
		return true
	case r.Status != StatusActive || r.SkipsPruning:
		return false
	case run != nil:
		return run.Result != Unknown && cmp.Or(run.Error, run.PingError, run.ChatError) == ""
	}
	return true
}

// Status says in a word whether a job will run.
type Status string

// The states of a job.
const (
	StatusActive       Status = "active"
	StatusOff          Status = "off"
	StatusNotInstalled Status = "not installed"
	StatusStopped      Status = "stopped"
	StatusBroken       Status = "broken"
	StatusOverdue      Status = "overdue"
	StatusInvalid      Status = "invalid"
	StatusUnknown      Status = "unknown"
)

// Report is one job.
type Report struct {
	Name        string            `json:"name"`
	Kind        scheduler.Kind    `json:"kind,omitempty"`
	Status      Status            `json:"status"`              // active, off, not installed, stopped (its scheduler), broken (its binary or its repository is gone, or it cannot record its runs), overdue, invalid (its settings) or unknown
	Schedule    string            `json:"schedule,omitempty"`  // that of the scheduler if the job is installed, else that of the file
	Scheduler   string            `json:"scheduler,omitempty"` // the timer, or the place with the cron line; missing unless the job is installed
	Managed     bool              `json:"managed"`             // false for a job that does not use jobs.yaml, such as a shipped timer
	LastRun     *Run              `json:"lastRun,omitempty"`
	LastTest    time.Time         `json:"lastTest,omitzero"` // when the last test run of an installed job has succeeded
	NextRun     time.Time         `json:"nextRun,omitzero"`
	Cluster     string            `json:"cluster,omitempty"`    // what selects it, in words; for a check, missing unless the job or its repository has a context or endpoints
	Repository  string            `json:"repository,omitempty"` // "@NAME", a directory or a bucket
	Settings    map[string]string `json:"settings,omitempty"`   // by flag, with the defaults; secrets are hidden
	Sources     map[string]string `json:"sources,omitempty"`    // where each of the settings stands, in words
	ClearText   bool              `json:"clearText,omitempty"`  // its backups are not encrypted
	Output      string            `json:"output,omitempty"`     // how to read what its runs have printed, in words
	Alerts      []string          `json:"alerts,omitzero"`      // chat and ping; empty if the job has neither, and missing unless it is in jobs.yaml
	MetricsFile string            `json:"metricsFile,omitempty"`
	Notes       []Note            `json:"notes,omitempty"`

	FailedApply  *FailedApply `json:"failedApply,omitempty"`  // missing once an apply or a run of the job has succeeded
	SkipsPruning bool         `json:"skipsPruning,omitempty"` // another job has other retention rules for its repository

	clusterName string
	nodeFiles   bool
	included    []string
}

// Stores reports whether the backups of a job are known to contain a file that a restore of this node needs.
func (r Report) Stores(nodeFile string) bool {
	return r.nodeFiles || slices.ContainsFunc(r.included, func(dir string) bool { return machine.IsWithin(nodeFile, filepath.Clean(dir)) })
}

// ClusterName is Cluster for a table: the context or the endpoints alone.
func (r Report) ClusterName() string { return r.clusterName }

// Note is something about a job that needs attention.
type Note struct {
	Text string `json:"text"`
	Next string `json:"next,omitempty"` // what to do
}

func (r *Report) note(text, next string) { r.Notes = append(r.Notes, Note{Text: text, Next: next}) }

// List describes the named job, or all. It can return jobs together with the error of a file that cannot be used.
func (d Directory) List(ctx context.Context, only []string) ([]Report, error) {
	file, fileErr := d.readJobs()
	names := only
	if len(only) == 0 {
		names = slices.Concat(d.Machine.PossibleNames(ctx), d.Names())
		slices.Sort(names)
	}
	jobs := []Report{}
	for _, name := range slices.Compact(names) {
		if r, exists := d.describe(ctx, file, name); exists {
			jobs = append(jobs, r)
		}
	}
	if len(only) > 0 && len(jobs) == 0 {
		return nil, cmp.Or(fileErr, d.unknownJob(only[0]))
	}
	return jobs, fileErr
}

// Describe returns the report of a job, which need not exist. The error is that of a file that cannot be used.
func (d Directory) Describe(ctx context.Context, name string) (Report, error) {
	file, err := d.readJobs()
	r, _ := d.describe(ctx, file, name)
	return r, err
}

// describe joins what the file and the scheduler say about a job. file is nil if it cannot be used.
func (d Directory) describe(ctx context.Context, file *jobfile.File, name string) (r Report, exists bool) {
	isInFile := file != nil && file.Has(name)
	r = Report{Name: name, Status: StatusInvalid, Managed: true}
	if err := jobfile.CheckName(name); err != nil {
		r.note(err.Error(), "rename it in "+d.Path(scheduler.JobsFile))
		return r, isInFile
	}
	runner, status, err := d.locate(ctx, d.job(name))
	isInstalled := status.Schedule != scheduler.Off
	r.Kind, _ = kindOf(name, nil)
	r.LastRun = d.LastRun(name, status)
	if f := d.stateOf(name).readFailedApply(); f.Error != "" {
		r.FailedApply = &f
		next := "an installed job reads the files at each run, so correct them or undo your edit, and run:" + d.Command("apply")
		r.note("job apply FAILED at "+output.Time(f.Time)+": "+f.Error, strings.TrimSpace(f.Next+"\n"+next))
	}
	switch {
	case err != nil && !errors.Is(err, scheduler.ErrNoScheduler):
		r.Status = StatusUnknown
		r.note("cannot ask the scheduler: "+err.Error(), hint.Of(err))
	case isInstalled:
		r.addScheduler(runner.Name(), status)
		if tested, err := os.Stat(d.stateOf(name).basisFile()); err == nil && r.Managed {
			r.LastTest = tested.ModTime().UTC()
		}
	default:
		r.Status = StatusNotInstalled
	}
	exists = isInFile || isInstalled || (r.Status == StatusUnknown && name == scheduler.Main)
	switch {
	case !r.Managed:
		r.note("it does not use "+scheduler.JobsFile+"; its settings are in "+strings.Replace(r.Scheduler, ".timer", ".service", 1),
			"it goes on as it is. To take it over:"+d.Command("set", name))
	case isInFile:
		d.addSettings(&r, file, status)
		d.addUnwritableState(&r, status)
	case isInstalled && file == nil:
		r.Status = StatusInvalid
	case isInstalled:
		r.Status = StatusInvalid
		r.note("each run fails, because the job is not in "+file.Path, "add it there again, or remove it:"+d.Command("remove", name))
	}
	if _, err := os.Stat(status.Program); isInstalled && status.Program != "" && errors.Is(err, os.ErrNotExist) {
		r.Status = StatusBroken
		r.note("the job cannot start, because "+status.Program+" is gone", "install it with the present binary:"+d.Command("set", name))
	}
	return r, exists
}

// addUnwritableState explains why the last run may be outdated. systemd records the scheduled runs itself, so there the status
// stays: the directory may be read-only only in the sandbox of the caller.
func (d Directory) addUnwritableState(r *Report, status scheduler.Status) {
	directory := filepath.Dir(d.stateOf(r.Name).recordFile())
	err := owner.CheckWritable(directory)
	if err == nil || errors.Is(err, os.ErrNotExist) || r.Status != StatusActive {
		return
	}
	if !status.RecordsRuns {
		r.Status = StatusBroken
	}
	r.note(fmt.Sprintf("cannot write to %s: %v; a run that cannot record its result fails, and may be missing here", directory, err),
		"make the directory writable, and run the job:"+d.Command("run", r.Name))
}

// addOverdue looks for a run that should have ended by now. The scheduler starts one in each interval, as long as the machine
// is on and the job installed.
func (d Directory) addOverdue(r *Report, s jobSettings, status scheduler.Status) {
	const (
		timerDelay = 11 * time.Minute // the longest random delay, and the accuracy
		summerTime = time.Hour
	)
	interval := status.Schedule.LongestGap()
	installed, err := os.Stat(d.stateOf(r.Name).basisFile())
	if err != nil { // an earlier release has installed it
		installed, err = os.Stat(d.Path(scheduler.JobsFile))
	}
	if interval == 0 || err != nil { // times that no schedule has can have any gaps
		return
	}
	times := []time.Time{installed.ModTime()}
	if boot, isKnown := machine.ProcessOf(d.Machine.Root, 1).Start(); isKnown {
		times = append(times, boot)
	}
	if r.LastRun != nil {
		times = append(times, r.LastRun.Start)
	}
	since := slices.MaxFunc(times, time.Time.Compare)
	allowed := interval + timerDelay + s.timeLimit + CleanupTime
	if interval > time.Hour {
		allowed += summerTime
	}
	if age := d.Now().Sub(since); age > allowed {
		r.Status = StatusOverdue
		r.note(fmt.Sprintf("no run has ended for %s, although its schedule is %s", output.Age(age), r.Schedule), "check its output ("+r.Output+"), or run it by hand:"+d.Command("run", r.Name))
	}
}

func (r *Report) addScheduler(name string, status scheduler.Status) {
	r.Status = StatusActive
	r.Scheduler = name
	r.Schedule = cmp.Or(status.Schedule.String(), status.Times)
	r.Managed = status.Form == scheduler.Managed
	r.NextRun = status.Next.UTC()
	r.Output = status.Output
	if status.Problem != "" {
		r.Status = StatusStopped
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

func (d Directory) addSettings(r *Report, file *jobfile.File, status scheduler.Status) {
	s, err := d.resolve(file, r.Name, nil)
	r.Kind, r.Alerts = s.kind, s.alerts()
	if r.Scheduler == "" || status.Has(s.schedule) {
		r.Schedule = s.schedule.String()
	}
	install := "install what the file says:" + d.Command("apply")
	switch {
	case err != nil: // no setting is shown, because one with a mistyped name may be a secret
		r.Status = StatusInvalid
		r.note(err.Error(), hint.Of(err))
		return
	case r.Status == StatusNotInstalled && s.schedule == scheduler.Off:
		r.Status = StatusOff
	case r.Status == StatusNotInstalled:
		r.note("no scheduler of this machine runs the job", install)
	case r.Scheduler != "" && !status.Has(s.schedule):
		if status.RecordsRuns {
			install = "a drop-in of your own for the timer wins. If you have none, " + install
		}
		r.note(fmt.Sprintf("%s says %q, but %s says %q", scheduler.JobsFile, s.schedule, r.Scheduler, r.Schedule), install)
	}
	switch missing := d.checkRepositoryName(s); {
	case r.Scheduler == "":
	case missing != nil:
		r.Status = StatusBroken
		r.note("each run fails, because "+missing.Error(), hint.Of(missing))
	case d.stateOf(r.Name).hasLostKey(s):
		r.Status = StatusInvalid
		r.note(d.lostKey(s).Error(), hint.Of(d.lostKey(s)))
	case r.Status == StatusActive:
		d.addOverdue(r, s, status)
	}
	if conflict := d.checkRetention(file, s); conflict != nil && r.Scheduler != "" {
		r.SkipsPruning = true
		r.note("it does not prune, because "+conflict.Error(), hint.Of(conflict))
	}
	r.ClearText = s.storesClearText()
	r.nodeFiles, _ = strconv.ParseBool(cmp.Or(s.effective("node-files"), s.variables["ETCDKIT_NODE_FILES"])) // without a value, it is off
	r.included = s.values["include"]
	if r.included == nil {
		r.included = s.configured().Settings["include"]
	}
	r.Repository, r.Cluster, r.clusterName = s.repository(), s.cluster(), s.selector().shownValue()
	if s.kind.Traits().UsesCluster && r.Cluster == "" {
		r.Cluster, r.clusterName = localCluster, "this node"
	}
	r.MetricsFile = d.Machine.MetricsFile(d.job(r.Name))
	r.Settings = map[string]string{}
	for name, values := range s.values {
		switch {
		case d.Parser.IsSecret(name) && (name != jobfile.KeyChatURL || s.alertURL(name) != ""):
			r.Settings[name] = "(hidden)"
		case name != jobfile.KeyKind && name != jobfile.KeySchedule:
			r.Settings[name] = strings.Join(values, ",")
		}
	}
	r.Sources = maps.Clone(s.sources)
	maps.DeleteFunc(r.Sources, func(name, _ string) bool { return r.Settings[name] == "" })
}
