package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Installation changes one job, for job apply, job set and snapshot init. It compares what is wanted with what is there, and
// does nothing if they agree. Otherwise it tests the new settings, stores them, and then changes the scheduler. So wherever
// it is killed, a scheduled job has settings that have worked.
type Installation struct {
	Scheduler     scheduler.Scheduler // nil if this machine has none
	Before, After scheduler.Status

	Schedule scheduler.Schedule // "" only tests the job that is installed
	Changes  jobfile.Values
	// Confirm looks for the effect of a test run that has ended without an error. It may be nil.
	Confirm func(context.Context) error

	Differences []string // in words; see Compare
	IsTested    bool
	Warnings    []string // of the test run
	NewLimit    string   // of the age check, if it has replaced another one

	d       Directory
	name    string
	program string
	shared  jobfile.Values // changes of the settings of all jobs
	options Options
	creates bool   // the test run may create the repository
	tested  *basis // of the test run that has passed
}

// Installation finds a job, and returns its installation, which is usable even after an error. The job may write in these
// directories, and in those that its stored settings name, also in its variables.
func (d Directory) Installation(ctx context.Context, name string, writes ...string) (*Installation, error) {
	j := d.job(name)
	j.Writes = writes
	if file, err := d.readJobs(); err == nil { // Plan and the test run report the errors
		s, _ := d.resolve(file, name, nil)
		j.Writes = append(j.Writes, s.writes()...)
	}
	return d.installationOf(ctx, j)
}

func (d Directory) installationOf(ctx context.Context, j scheduler.Job) (*Installation, error) {
	scheduler, status, err := d.locate(ctx, j)
	in := &Installation{Scheduler: scheduler, Before: status, After: status, Changes: jobfile.Values{}, d: d, name: j.Name}
	in.program, _ = program() // locate has returned this error
	return in, err
}

// Installs reports whether the job gets a schedule.
func (in *Installation) Installs() bool { return in.Schedule != "" && in.Schedule != scheduler.Off }

// Existed reports whether the job was scheduled before.
func (in *Installation) Existed() bool { return in.Before.Schedule != scheduler.Off }

// TakesOver reports whether the job was scheduled without the jobs file.
func (in *Installation) TakesOver() bool { return in.Existed() && in.Before.Form == scheduler.Direct }

// installedSchedule returns the schedule that a job keeps when it enters the jobs file.
func (in *Installation) installedSchedule() (scheduler.Schedule, error) {
	schedule := in.scheduleOf(in.Before)
	if schedule == "" {
		return "", hint.With(fmt.Errorf("%s runs the job at %q, which a schedule cannot express", in.Scheduler.Name(), in.Before.Times), "add --schedule")
	}
	return schedule, nil
}

// IsToRun reports whether the machine has the job afterwards.
func (in *Installation) IsToRun() bool { return in.Installs() || (in.Existed() && in.Schedule == "") }

// IsChanged reports whether Compare has found a difference.
func (in *Installation) IsChanged() bool { return len(in.Differences) > 0 }

func (in *Installation) schedulerFiles(ctx context.Context) ([]string, error) {
	files, err := in.Scheduler.Plan(ctx, in.Schedule)
	if errors.Is(err, scheduler.ErrOtherJob) {
		return nil, refused(err)
	}
	return files, err
}

// Plan returns the files that Apply would write, or why it would refuse.
func (in *Installation) Plan(ctx context.Context) (files []string, err error) {
	if in.Installs() {
		files, err = in.schedulerFiles(ctx)
	}
	if err != nil {
		return nil, err
	}
	_, _, err = in.edit()
	return append(files, in.d.Path(scheduler.JobsFile)), err
}

// edit returns the file as it is now, and with the changes.
func (in *Installation) edit() (before, after *jobfile.File, err error) {
	before, err = in.d.readJobs()
	if err != nil {
		return nil, nil, err
	}
	after = before
	if len(in.shared) > 0 {
		after, err = after.WithShared(in.shared)
	}
	if len(in.Changes) > 0 && err == nil {
		after, err = after.With(in.name, in.Changes)
	}
	return before, after, err
}

// store reads the file again, because somebody may have edited it during the test run.
func (in *Installation) store() error {
	before, after, err := in.edit()
	if err != nil || after.Equal(before) {
		return err
	}
	return cmp.Or(os.MkdirAll(filepath.Dir(after.Path), 0o700), after.Write())
}

// Apply gives the job its settings and its schedule, unless it has them.
func (in *Installation) Apply(ctx context.Context) error {
	if err := in.Compare(ctx); err != nil || in.options.DryRun {
		return err
	}
	if in.IsChanged() || in.options.Retest {
		if err := in.install(ctx); err != nil {
			return err
		}
	}
	in.d.forgetFailedApply(in.name)
	if err := in.announce(); err != nil {
		in.d.Log.Warn("job %s has no metrics until its first run: %v", in.name, err)
	}
	return nil
}

func (in *Installation) install(ctx context.Context) error {
	unlock, err := in.d.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	switch {
	case in.Schedule == scheduler.Off:
		err = in.disable(ctx)
	case in.Installs() && in.IsChanged():
		err = in.Scheduler.Install(ctx, in.Schedule, in.testAndStore)
	case in.Existed():
		err = in.testAndStore(ctx)
	default: // the alerts of a job that is not scheduled yet
		err = in.store()
	}
	if err != nil || in.Scheduler == nil {
		return err
	}
	in.After, err = in.Scheduler.Status(ctx, in.d.Now())
	if err != nil {
		return err
	}
	if err := in.recordTest(ctx); err != nil {
		in.d.Log.Warn("cannot record the test run of job %s, so the next one will be repeated: %v", in.name, err)
	}
	return in.writeLimit()
}

// recordTest comes last, so that an installation that was killed is repeated.
func (in *Installation) recordTest(ctx context.Context) error {
	if in.tested == nil {
		return nil
	}
	definition, err := in.Scheduler.Definition(ctx)
	if err != nil {
		return err
	}
	in.tested.addSecret(factDefinition, definition)
	return in.d.stateOf(in.name).writeBasis(*in.tested)
}

// disable ends the job. Its results are deleted, or the alerts would report that it has stopped.
func (in *Installation) disable(ctx context.Context) error {
	state := in.d.stateOf(in.name)
	results := []string{in.d.Machine.MetricsFile(in.d.job(in.name)), state.commandMetrics(), state.recordFile()} // named after the units
	results = append(results, state.chatMarks()...)
	if in.Scheduler != nil {
		if err := in.Scheduler.Remove(ctx); err != nil {
			return err
		}
	}
	if in.Existed() || state.hasRecord() {
		if err := removeFiles(results...); err != nil {
			return err
		}
	}
	if err := in.store(); err != nil {
		return fmt.Errorf("the job is disabled, but its settings are unchanged: %w", err)
	}
	return nil
}

// testAndStore runs the job as its scheduler will, and stores its settings if that works.
func (in *Installation) testAndStore(ctx context.Context) error {
	s, err := in.wantedSettings() // before the test, so that an edit during it does not count as tested
	if err != nil {
		return invalid(err)
	}
	if err := in.prepareTest(s); err != nil {
		return err
	}
	defer os.Remove(in.d.Path(draftFile))
	state := in.d.stateOf(in.name)
	relied := in.d.basisOf(s, in.program, state.readBasis().Salt)
	done := in.d.Log.Waiting(2*time.Second, "a test run of the job")
	printed, err := in.Scheduler.Try(ctx)
	done()
	report := state.takeTrial()
	in.Warnings = report.Warnings
	printed = strings.TrimSpace(printed)
	if printed != "" {
		printed = "the job has printed:\n> " + strings.ReplaceAll(output.PrintableLines(printed), "\n", "\n> ")
	}
	if err == nil && in.Confirm != nil {
		err = in.Confirm(ctx)
	}
	if err != nil && printed != "" {
		err = hint.Replace(err, "%s", printed)
	}
	if err != nil {
		return fmt.Errorf("the job fails as %s runs it: %w", in.Scheduler.Name(), err)
	}
	if report.Trouble != "" {
		in.d.warnOfTrouble(in.name, report.Trouble)
	}
	in.IsTested = true
	if err := in.store(); err != nil {
		return err
	}
	in.tested = &relied
	return cmp.Or(removeFiles(state.removalMark()), state.rememberTest(s))
}

// prepareTest creates the directories that a job cannot create in its sandbox, and the draft of its settings.
func (in *Installation) prepareTest(s jobSettings) (err error) {
	switch {
	case in.creates && s.localRepository() != "":
		err = os.MkdirAll(s.localRepository(), 0o700)
	case s.kind == scheduler.Verify:
		err = os.MkdirAll(in.d.Machine.ScratchDirectory(in.d.job(in.name)), 0o700)
	}
	if err != nil {
		return err
	}
	return in.writeDraft(s.kind)
}

// writeDraft writes a file with only this job, for its test run.
func (in *Installation) writeDraft(kind scheduler.Kind) error {
	_, file, err := in.edit()
	if err != nil {
		return err
	}
	values, _ := file.Shared() // resolve has checked them
	values[jobfile.KeyKind] = []string{string(kind)}
	if in.creates {
		values["no-create"] = []string{"false"}
	}
	if in.options.AllowsClearText && kind == scheduler.Backup { // later runs find the unencrypted backup of this one
		values[ClearTextFlag] = []string{"true"}
	}
	own, _ := file.Settings(in.name, nil, nil)
	maps.Copy(values, own)
	draft, err := jobfile.Parse(in.d.Path(draftFile), nil)
	if err == nil {
		draft, err = draft.With(in.name, values)
	}
	if err != nil {
		return err
	}
	return cmp.Or(os.MkdirAll(filepath.Dir(draft.Path), 0o700), draft.Write())
}

// writeLimit fits the limit of the age check to a new schedule of the main job. Otherwise a limit of the operator stays.
func (in *Installation) writeLimit() error {
	if in.name != scheduler.Main || !in.Installs() || !in.After.Has(in.Schedule) {
		return nil
	}
	variables, err := scheduler.ReadVariables(in.d.Path(scheduler.VariablesFile))
	if err != nil {
		return err
	}
	limit := variables.Values[scheduler.MaxAgeVariable]
	if limit != "" && in.Schedule.LongestGap() == in.Before.Schedule.LongestGap() {
		return nil
	}
	if limit != "" && limit != in.Schedule.MaxAge() {
		in.NewLimit = in.Schedule.MaxAge()
	}
	variables.Set(scheduler.MaxAgeVariable, in.Schedule.MaxAge())
	return variables.Write()
}
