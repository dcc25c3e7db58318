package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Compare sets Differences to what Apply would change or test again, and refuses what Apply must not do. It changes nothing.
// Apply prints the differences too, so their wording must still be true afterward.
func (in *Installation) Compare(ctx context.Context) error {
	in.Differences = nil
	before, after, err := in.edit()
	if err != nil {
		return err
	}
	named := in.compareFiles(before, after)
	switch {
	case in.Schedule == scheduler.Off && in.Existed():
		in.differsInSchedule()
	case in.IsToRun():
		err = cmp.Or(in.compareScheduler(ctx), in.compareBasis(ctx, named))
	}
	if !after.Equal(before) && !in.IsChanged() {
		in.differs("%s gets the new settings", scheduler.JobsFile)
	}
	return err
}

// compareFiles names the settings that the edit gives another value, and returns their keys.
func (in *Installation) compareFiles(before, after *jobfile.File) (named []string) {
	old, _ := in.d.resolve(before, in.name, nil) // the edit may correct a mistake
	wanted, _ := in.d.resolve(after, in.name, nil)
	for _, key := range slices.Sorted(maps.Keys(in.Changes)) {
		was, is := strings.Join(old.values[key], ","), strings.Join(wanted.values[key], ",")
		if was == is || key == jobfile.KeyKind || key == jobfile.KeySchedule { // the scheduler itself shows the schedule
			continue
		}
		if key == jobfile.KeyChatURL && is == noChat {
			in.differs("%s", output.Change(key, "", is))
		} else { // a setting with a mistake may be a misplaced secret
			in.differs("%s", describeChange(key, was, is, in.d.Parser.IsSecret(key) || (was != "" && old.arguments == nil)))
		}
		named = append(named, key)
	}
	return named
}

func (in *Installation) differsInSchedule() {
	var was string
	if in.Existed() {
		was = cmp.Or(in.scheduleOf(in.Before).String(), in.Before.Times)
	}
	in.differs("%s", output.Change(jobfile.KeySchedule, was, in.Schedule.String()))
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
	isOperatorsTimes := in.Before.RecordsRuns && len(files) == 0               // a drop-in of the operator wins
	hasOtherDelay := len(files) > 0 && in.scheduleOf(in.Before) != in.Schedule // as between hourly and "0 * * * *"
	switch {
	case err != nil:
		return err
	case !in.Existed():
		in.differsInSchedule()
	case in.TakesOver():
		in.differs("it now uses %s", scheduler.JobsFile)
	case hasOtherTimes && !isOperatorsTimes, hasOtherDelay:
		in.differsInSchedule()
	default:
		for _, file := range files {
			in.differs("%s was missing or had other content", file)
		}
	}
	if in.Before.IsHalted {
		in.differs("%s was stopped or disabled", in.Scheduler.Name())
	}
	return nil
}

// compareBasis finds out whether the last test run still holds. It omits the settings that are already named.
func (in *Installation) compareBasis(ctx context.Context, named []string) error {
	s, err := in.wantedSettings()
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
		in.differs("no test run of its settings was recorded")
		return nil
	}
	now := in.d.basisOf(s, in.program, tested.Salt)
	definition, err := in.Scheduler.Definition(ctx)
	now.addSecret(factDefinition, definition) // the operator may have added a secret
	for _, key := range named {
		now.forget(key)
		tested.forget(key)
	}
	in.Differences = append(in.Differences, now.changesSince(tested)...)
	return err
}

// wantedSettings returns the settings that the job will have.
func (in *Installation) wantedSettings() (jobSettings, error) {
	_, file, err := in.edit()
	switch {
	case err != nil:
		return jobSettings{}, err
	case !file.Has(in.name):
		return jobSettings{}, in.d.unknownJob(in.name)
	}
	return in.d.resolve(file, in.name, nil)
}

// lostKey returns the error for a job that has encrypted its backups, and would now store clear text.
func (d Directory) lostKey(s jobSettings) error {
	return hint.With(errors.New("job "+s.name+" was installed as encrypted, but has no public key any more, so it would store clear text"),
		"give it --encrypt-to, or restore encryptTo of its repository or of %s in %s; if you want clear text, run:%s",
		mainRepository, d.Config, d.Command("set", s.name, "--"+ClearTextFlag))
}
