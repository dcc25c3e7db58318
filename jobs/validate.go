package jobs

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/text"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Validate checks a file of jobs, and returns their number. The file need not be installed. Its jobs
// get the other settings from the directory. A repository that is missing there is only a warning, because
// the two files may be installed one after the other.
func (d Directory) Validate(path string) (jobs int, warnings []error, err error) {
	raw, err := regular.ReadFile(path, text.MaxFileSize)
	if err != nil {
		return 0, nil, err
	}
	file, err := jobfile.Parse(path, raw)
	if err != nil {
		return 0, nil, err
	}
	var mistakes []error
	for _, name := range file.Names() {
		s, err := d.resolve(file, name, nil)
		if err == nil {
			if missing := file.Fault(name, d.checkRepositoryName(s)); missing != nil {
				warnings = append(warnings, missing)
			}
			err = d.checkRetention(file, s)
		}
		isKnown := func(known error) bool { return known.Error() == err.Error() } // all jobs share the other files
		if err != nil && !slices.ContainsFunc(mistakes, isKnown) {
			mistakes = append(mistakes, err)
		}
	}
	return len(file.Names()), warnings, errors.Join(mistakes...)
}

// CheckVariables returns an error if systemd would write a line of the variables to the journal.
func (d Directory) CheckVariables(ctx context.Context) error {
	variables, err := scheduler.ReadVariables(d.Path(scheduler.VariablesFile))
	if err != nil || variables.CheckForSystemd() == nil { // each job reports a file that it cannot read
		return nil
	}
	loadsThem := func(name string) bool {
		_, status, _ := d.locate(ctx, d.job(name))
		return status.LoadsVariables
	}
	if d.Machine.HasOtherServices(d.job(scheduler.Main)) || slices.ContainsFunc(d.Machine.PossibleNames(ctx), loadsThem) {
		return variables.CheckForSystemd()
	}
	return nil
}
