package job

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

	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Installation changes one job, for job set and snapshot init. It tests the new settings, stores them, and then changes
// the scheduler. So wherever it is killed, a scheduled job has settings that have worked.
type Installation struct {
	Scheduler     backupjob.Scheduler // nil if this machine has none
	Before, After backupjob.Status

	Schedule backupjob.Schedule // "" only tests the job that is installed
	Form     backupjob.Form
	Changes  jobfile.Values
	// Confirm looks for the effect of a test run that has ended without an error. It may be nil.
	Confirm func(context.Context) error

	IsTested bool
	Warnings []string // of the test run
	NewLimit string   // of the age check, if it has replaced another one

	d       Directory
	name    string
	creates bool // the test run may create the repository
}

// Installation finds a job, and returns an installation that keeps its form. It is usable even after an error. The job
// may write in these directories, and in those that its stored settings name.
func (d Directory) Installation(ctx context.Context, name string, writes ...string) (*Installation, error) {
	j := d.job(name)
	j.Writes = writes
	if file, err := d.readJobs(); err == nil && file.Has(name) { // Plan and the test run report the errors
		s, _ := d.resolve(file, name, nil)
		j.Writes = append(j.Writes, s.writes()...)
	}
	return d.installationOf(ctx, j)
}

func (d Directory) installationOf(ctx context.Context, j backupjob.Job) (*Installation, error) {
	scheduler, status, err := d.locate(ctx, j)
	return &Installation{Scheduler: scheduler, Before: status, After: status, Form: status.Form, Changes: jobfile.Values{}, d: d, name: j.Name}, err
}

// Installs reports whether the job gets a schedule.
func (in *Installation) Installs() bool { return in.Schedule != "" && in.Schedule != backupjob.Off }

// Existed reports whether the job was scheduled before.
func (in *Installation) Existed() bool { return in.Before.Schedule != backupjob.Off }

// Plan returns the files that Apply would write to install the job, or why it would refuse.
func (in *Installation) Plan(ctx context.Context) ([]string, error) {
	files, err := in.Scheduler.Plan(ctx, in.Schedule, in.Form)
	if errors.Is(err, backupjob.ErrOtherJob) {
		return nil, cli.Guard(err)
	}
	if err != nil || in.Form == backupjob.Direct {
		return files, err
	}
	_, _, err = in.edit()
	return append(files, in.d.path(backupjob.JobsFile)), err
}

// edit returns the file as it is now, and with the changes.
func (in *Installation) edit() (before, after *jobfile.File, err error) {
	before, err = in.d.readJobs()
	if err != nil {
		return nil, nil, err
	}
	if len(in.Changes) == 0 {
		return before, before, nil
	}
	after, err = before.With(in.name, in.Changes)
	return before, after, err
}

// store reads the file again, because somebody may have edited it during the test run.
func (in *Installation) store() error {
	if in.Form == backupjob.Direct {
		return nil
	}
	before, after, err := in.edit()
	if err != nil || after.Equal(before) {
		return err
	}
	return after.Write()
}

// Apply gives the job its settings and its schedule.
func (in *Installation) Apply(ctx context.Context) error {
	unlock, err := in.d.a.LockConfig(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	switch {
	case in.Schedule == backupjob.Off:
		err = in.disable(ctx)
	case in.Installs():
		err = in.Scheduler.Install(ctx, in.Schedule, in.Form, in.testAndStore)
	case in.Existed():
		err = in.testAndStore(ctx)
	}
	if err != nil || in.Scheduler == nil {
		return err
	}
	in.After, err = in.Scheduler.Status(ctx, in.d.a.Now())
	if err != nil {
		return err
	}
	return in.writeLimit()
}

// disable ends the job. The results of a managed one are deleted, or the alerts would report that it has stopped.
func (in *Installation) disable(ctx context.Context) error {
	state := in.d.stateOf(in.name)
	results := []string{in.d.Machine.MetricsFile(in.d.job(in.name)), state.commandMetrics(), state.recordFile()} // named after the units
	if in.Scheduler != nil {
		if err := in.Scheduler.Remove(ctx); err != nil {
			return err
		}
	}
	if in.Form == backupjob.Managed && (in.Existed() || state.read().exists()) {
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
	if in.Form == backupjob.Managed {
		if err := in.writeDraft(); err != nil {
			return err
		}
		defer os.Remove(in.d.path(draftFile))
	}
	done := in.d.a.Waiting(2*time.Second, "a test run of the job")
	printed, err := in.Scheduler.Try(ctx, in.Form)
	done()
	if err == nil && in.Confirm != nil {
		err = in.Confirm(ctx)
	}
	printed = strings.TrimSpace(printed)
	if err != nil && printed != "" {
		err = hint.Replace(err, "the job has printed:\n> %s", strings.ReplaceAll(output.PrintableLines(printed), "\n", "\n> "))
	}
	if err != nil {
		return fmt.Errorf("the job fails as %s runs it: %w", in.Scheduler.Name(), err)
	}
	in.IsTested = true
	in.Warnings = messagesIn(printed, "warning")
	return in.store()
}

// writeDraft writes a file with only this job, for its test run.
func (in *Installation) writeDraft() error {
	_, file, err := in.edit()
	if err != nil {
		return err
	}
	if !file.Has(in.name) {
		return in.d.unknownJob(in.name)
	}
	s, err := in.d.resolve(file, in.name, nil)
	if err != nil {
		return cli.Usage(err)
	}
	values := jobfile.Values{jobfile.KeyKind: {string(s.kind)}}
	if in.creates {
		values["no-create"] = []string{"false"}
	}
	own, _ := file.Settings(in.name, nil, nil) // resolve has checked them
	maps.Copy(values, own)
	draft, err := jobfile.Parse(in.d.path(draftFile), nil)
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
	if in.name != backupjob.Main || !in.Installs() || !in.After.Has(in.Schedule) {
		return nil
	}
	variables, err := backupjob.ReadVariables(in.d.path(backupjob.VariablesFile))
	if err != nil {
		return err
	}
	limit := variables.Values[backupjob.MaxAgeVariable]
	if limit != "" && in.Schedule.Interval() == in.Before.Schedule.Interval() {
		return nil
	}
	if limit != "" && limit != in.Schedule.MaxAge() {
		in.NewLimit = in.Schedule.MaxAge()
	}
	variables.Set(backupjob.MaxAgeVariable, in.Schedule.MaxAge())
	return variables.Write()
}
