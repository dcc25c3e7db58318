package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Compare sets Differences to what Apply would change or test again, and refuses what Apply must not do. It changes nothing.
func (in *Installation) Compare(ctx context.Context) error {
	in.Differences = nil
	if in.Form == scheduler.Managed {
		before, after, err := in.edit()
		if err != nil {
			return err
		}
		if !after.Equal(before) {
			in.differs("%s gets the new settings", scheduler.JobsFile)
		}
	}
	switch {
	case in.Schedule == scheduler.Off && in.Existed():
		in.differs("%s still runs the job", in.Scheduler.Name())
	case in.IsToRun():
		return cmp.Or(in.compareScheduler(ctx), in.compareBasis(ctx))
	}
	return nil
}

func (in *Installation) differs(format string, args ...any) {
	in.Differences = append(in.Differences, fmt.Sprintf(format, args...))
}

// compareScheduler looks at the units or the cron line themselves, because anybody can have changed them.
func (in *Installation) compareScheduler(ctx context.Context) error {
	if !in.Installs() {
		return nil
	}
	files, err := in.schedulerFiles(ctx)
	hasOtherTimes := !in.Before.Has(in.Schedule)
	isOperatorsTimes := in.Before.RecordsRuns && len(files) == 0 // a drop-in of the operator wins
	switch {
	case err != nil:
		return err
	case !in.Existed():
		in.differs("it is not installed")
	case in.Before.Form != in.Form:
		in.differs("it does not use %s yet", scheduler.JobsFile)
	case hasOtherTimes && !isOperatorsTimes:
		in.differs("schedule is now %s (was %s)", in.Schedule, cmp.Or(in.Before.Schedule.String(), in.Before.Times))
	default:
		for _, file := range files {
			in.differs("%s is missing or has other content", file)
		}
	}
	if in.Before.IsHalted {
		in.differs("%s is stopped or disabled", in.Scheduler.Name())
	}
	return nil
}

// compareBasis finds out whether the last test run still holds.
func (in *Installation) compareBasis(ctx context.Context) error {
	s, err := in.wantedSettings()
	if err != nil && in.Form == scheduler.Direct { // its own command reads these settings
		in.differs("only a test run can check its settings")
		return nil
	}
	if err != nil {
		return invalid(err)
	}
	state := in.d.stateOf(in.name)
	if state.hasLostKey(s) && !in.options.AllowsClearText {
		return refused(in.d.lostKey(s))
	}
	if !in.Existed() {
		return nil
	}
	tested := state.readBasis()
	if tested.Facts == nil {
		in.differs("no test run of its settings is recorded")
		return nil
	}
	now := in.d.basisOf(s, in.program, tested.Salt)
	definition, err := in.Scheduler.Definition(ctx)
	now.addSecret(factDefinition, definition) // the operator may have added a secret
	in.Differences = append(in.Differences, now.changesSince(tested)...)
	return err
}

// wantedSettings returns the settings that the job will have.
func (in *Installation) wantedSettings() (jobSettings, error) {
	file, err := jobfile.Parse(in.d.Path(scheduler.JobsFile), nil)
	if in.Form == scheduler.Managed {
		_, file, err = in.edit()
	}
	switch {
	case err != nil:
		return jobSettings{}, err
	case in.Form == scheduler.Managed && !file.Has(in.name):
		return jobSettings{}, in.d.unknownJob(in.name)
	}
	return in.d.resolve(file, in.name, nil)
}

// lostKey returns the error for a job that has encrypted its backups, and would now store clear text.
func (d Directory) lostKey(s jobSettings) error {
	return hint.With(errors.New("job "+s.name+" was installed as encrypted, but has no recipient any more, so it would store clear text"),
		"give it --encrypt-to, or restore encryptTo of its repository or of %s in %s; if you want clear text, run:%s",
		mainRepository, d.Config, d.Command("set", s.name, "--"+ClearTextFlag))
}
