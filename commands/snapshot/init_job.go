package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// setupJob is the part of snapshot init that concerns the scheduler.
type setupJob struct {
	*jobs.Installation
	wanted jobs.Backup
	files  []string // that the job gets

	lastRun    *jobs.Run // nil if none is recorded
	lastBackup time.Time // from this machine, before this run; it stands for an unrecorded run of cron
}

// planJob finds the job of these settings, and checks that it can get a schedule. "" means that the job stays as it is.
func (s *setup) planJob(ctx context.Context, schedule scheduler.Schedule) (err error) {
	var writes []string
	if !store.IsRemote(s.repository.URL) {
		writes = []string{s.repository.URL}
	}
	j := &s.job
	j.Installation, err = s.directory.Installation(ctx, scheduler.Main, writes...)
	j.Schedule = schedule
	j.wanted = jobs.Backup{PingURL: s.flags.pingURL, ChatURL: s.flags.chatURL, Variables: s.variables.Values}
	switch {
	case errors.Is(err, scheduler.ErrNoScheduler) && !j.Installs():
		if !j.wanted.HasAlerts() {
			return nil
		}
	case errors.Is(err, scheduler.ErrNoScheduler):
		return hint.Append(err, "or omit --schedule")
	case err != nil && schedule == "" && !j.wanted.HasAlerts(): // the rest works without a scheduler
		s.a.Warn("cannot check whether a job is scheduled: %v", err)
		return nil
	case err != nil:
		return err
	}
	if err := s.variables.CheckPortable(); err != nil && j.Form == scheduler.Direct && j.IsToRun() && !j.Before.RecordsRuns {
		return cli.Usage(err) // a shell reads the file for this job
	}
	j.lastRun = s.directory.LastRun(scheduler.Main, j.Before)
	err = j.SetBackup(j.wanted)
	if err == nil && (j.Installs() || j.wanted.HasAlerts()) {
		j.files, err = j.Plan(ctx)
	}
	if err == nil && s.flags.dryRun && s.wasSetUp {
		_ = j.Compare(ctx) // only for the field changed; the real run reports what is wrong with the job
	}
	return jobdir.WithExitCode(err)
}

// needsLastBackup reports whether only the repository can show when the job has run.
func (j *setupJob) needsLastBackup() bool {
	return j.Existed() && !j.Before.RecordsRuns && j.lastRun == nil
}

// newestOfThisHost looks for a backup from this machine among the newest backups of a repository. It can return nil.
func newestOfThisHost(ctx context.Context, listing *repository.Listing) (own *repository.Backup) {
	const batch, most = 8, 100
	host, _ := os.Hostname()
	isOwn := func(b *repository.Backup) bool { return b.Writer.Host == host }
	newest, _ := listing.Newest(ctx, batch, func(read []*repository.Backup) bool { // after an error, none is known
		return len(read) >= most || slices.ContainsFunc(read, isOwn)
	})
	for _, b := range newest {
		if isOwn(b) && (own == nil || b.CreatedAt.After(own.CreatedAt)) {
			own = b
		}
	}
	return own
}

// applyJob gives the job the wanted schedule. A job that is to stay is tested, too, if something has changed.
func (s *setup) applyJob(ctx context.Context) (err error) {
	j := &s.job
	if j.Scheduler == nil && !j.wanted.HasAlerts() {
		return nil
	}
	if j.IsToRun() && !s.cannotRead { // the exit code is not enough, because the operator's own additions can hide a failure
		before, err := repository.ReadListing(ctx, s.store, "")
		if err != nil {
			return err
		}
		j.Confirm = func(ctx context.Context) error { return s.requireNewObject(ctx, before) }
	}
	if err := j.Apply(ctx); err != nil {
		return hint.Append(jobdir.WithExitCode(err), s.adviseAfterJobFailure())
	}
	if j.IsTested && s.cannotRead {
		s.addUnproven("that the test run of the job has stored a backup, because these credentials cannot read; it has ended without an error")
	}
	if j.Installs() && j.Form == scheduler.Managed && !j.After.Has(j.Schedule) {
		s.a.Warn("your own drop-in for %s overrides the schedule %s", j.Scheduler.Name(), j.Schedule)
		j.Schedule = "" // the report shows the times of the timer
	}
	if j.Schedule != "" && !j.After.Has(j.Schedule) {
		return hint.With(fmt.Errorf("the schedule of %s is %q, and not %s", j.Scheduler.Name(), j.After.Times, j.Schedule),
			"remove your own setting from the timer:%s", hint.Command("systemctl", "cat", j.Scheduler.Name()))
	}
	if j.After.Problem != "" {
		s.a.Warn("the job will not run, because %s", j.After.Problem)
	}
	s.variables, err = scheduler.ReadVariables(s.variables.Path) // with the limit of the age check
	return err
}

// adviseAfterJobFailure says what a failed run has left behind.
func (s *setup) adviseAfterJobFailure() string {
	if !s.job.Existed() {
		return s.adviseRepeating()
	}
	return "the schedule is unchanged. Correct the settings in " + s.folder + ", or reinstall the job: " +
		"repeat this command with --schedule off, delete your own changes from " + s.job.Scheduler.Name() + " if any are left, and repeat it with a schedule"
}

// requireNewObject returns an error unless the repository has a backup, or a record of an unchanged cluster, that it lacked before.
func (s *setup) requireNewObject(ctx context.Context, before *repository.Listing) error {
	after, err := repository.ReadListing(ctx, s.store, "")
	if err != nil {
		return err
	}
	known := slices.Concat(before.Manifests, before.Seen)
	for _, o := range slices.Concat(after.Manifests, after.Seen) {
		if !slices.ContainsFunc(known, func(old repository.Object) bool { return old.Base == o.Base && old.At.Equal(o.At) }) {
			return nil
		}
	}
	return fmt.Errorf("it has stored no backup in %s", s.repository.URL)
}
