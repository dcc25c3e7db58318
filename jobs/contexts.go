package jobs

import (
	"context"

	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// RenameContext gives a context its new name in the variables and in the flags of the jobs.
func (d Directory) RenameContext(ctx context.Context, from, to string) error {
	unlock, err := d.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if own, _ := scheduler.VariablesOf(d.Config); len(own) == 0 && len(d.Names()) == 0 {
		return nil
	}
	variables, err := d.readVariables()
	if err != nil {
		return nil //nolint:nilerr // the jobs use another configuration file, or do not run
	}
	if variables.Values[scheduler.ContextVariable] == from {
		variables.Set(scheduler.ContextVariable, to)
	}
	if err := variables.Write(); err != nil {
		return err
	}
	before, err := d.readJobs()
	if err != nil {
		return err
	}
	after := before
	for _, name := range before.Names() {
		if own, _ := before.Settings(name, nil, nil); own.First("context") == from && err == nil {
			after, err = after.With(name, jobfile.Values{"context": {to}})
		}
	}
	if err != nil || after.Equal(before) {
		return err
	}
	return after.Write()
}
