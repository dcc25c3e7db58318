package jobs

import (
	"cmp"
	"context"
	"errors"

	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Remove removes a job from the scheduler and from the file. It changes the scheduler first, so that it never starts a job without settings.
func (d Directory) Remove(ctx context.Context, name string) error {
	if err := jobfile.CheckName(name); err != nil {
		return invalid(err)
	}
	unlock, err := d.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	in, err := d.installationOf(ctx, d.job(name))
	if err != nil && !errors.Is(err, scheduler.ErrNoScheduler) {
		return err
	}
	file, err := d.readJobs()
	if err != nil {
		return err
	}
	if !in.Existed() && !file.Has(name) && !d.stateOf(name).hasRecord() {
		return d.unknownJob(name)
	}
	rest, err := file.Without(name)
	if err != nil {
		return err
	}
	state := d.stateOf(name) // before the units are gone, after which it is named
	if err := in.disable(ctx); err != nil {
		return err
	}
	if s, _ := d.resolve(file, name, nil); s.kind == scheduler.Backup {
		_ = cmp.Or(state.makeDirectory(), replaceWithEmpty(state.removalMark())) // without it, snapshot init creates the repository
	}
	if err := cmp.Or(removeFiles(state.basisFile(), state.failedApplyFile()), state.forgetKey()); err != nil || rest.Equal(file) {
		return err
	}
	return rest.Write()
}
