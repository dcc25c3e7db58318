package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/setup"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// setupJob is the part of snapshot init that concerns the scheduler.
type setupJob struct {
	*jobs.Installation
	wanted jobs.Backup
	files  []string // that the job gets

	missingChecks []string // see findChecks

	lastRun    *jobs.Run // nil if none is recorded
	lastBackup time.Time // from this machine, before this run; it stands for an unrecorded run of cron
}

// planJob finds the job of these settings, and checks that it can get a schedule. "" means that the job keeps its times.
func (s *initRun) planJob(ctx context.Context, schedule scheduler.Schedule) (err error) {
	var writes []string
	if !store.IsRemote(s.plan.URL) {
		writes = []string{s.plan.URL}
	}
	j, name := &s.job, jobs.BackupName(s.name)
	j.Installation, err = s.directory.Installation(ctx, name, writes...)
	j.Schedule = schedule
	j.wanted = jobs.Backup{PingURL: s.flags.pingURL, ChatURL: s.flags.chatURL, Variables: s.variables.Values}
	if s.isFurther() {
		j.wanted.Repository = s.named()
	}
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
	j.lastRun = s.directory.LastRun(name, j.Before)
	err = j.SetBackup(j.wanted)
	if err == nil && (j.Installs() || j.wanted.HasAlerts()) {
		j.files, err = j.Plan(ctx)
	}
	if err == nil && s.flags.dryRun && s.plan.WasSetUp {
		_ = j.Compare(ctx) // only for the field changed; the real run reports what is wrong with the job
	}
	return jobdir.WithExitCode(err)
}

// findChecks notes which of the jobs that check the backups are not scheduled on this machine.
func (s *initRun) findChecks(ctx context.Context) {
	for _, kind := range []scheduler.Kind{scheduler.Verify, scheduler.Age} {
		if in, err := s.directory.Installation(ctx, string(kind)); err != nil || !in.Existed() {
			s.job.missingChecks = append(s.job.missingChecks, string(kind))
		}
	}
}

// needsLastBackup reports whether only the repository can show when the job has run.
func (j *setupJob) needsLastBackup() bool {
	return j.Existed() && !j.Before.RecordsRuns && j.lastRun == nil
}

// findLastBackup notes the newest backup of this machine, if the job needs that.
func (j *setupJob) findLastBackup(ctx context.Context, listing *repository.Listing) {
	if !j.needsLastBackup() {
		return
	}
	host, _ := os.Hostname()
	if own := setup.NewestOfHost(ctx, listing, host); own != nil {
		j.lastBackup = own.CreatedAt
	}
}

// lookForLastBackup asks the store for the last run of a cron job. The job is shown even if the store does not answer.
func (s *initRun) lookForLastBackup(ctx context.Context) {
	const patience = 30 * time.Second
	if !s.job.needsLastBackup() || s.job.Schedule == scheduler.Off {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := s.asJob(ctx, s.file, func(ctx context.Context, job jobView) error {
		repo, err := job.located.OpenTarget(ctx, job.App)
		if err != nil {
			return err
		}
		listing, err := repository.ReadListing(ctx, repo, "")
		if err == nil {
			s.job.findLastBackup(ctx, listing)
		}
		return err
	})
	if err != nil {
		s.a.Warn("cannot list the backups: %v", err)
	}
}

// isUnchanged reports whether the job is scheduled, and stays as it is.
func (j *setupJob) isUnchanged(ctx context.Context) bool {
	return j.Existed() && j.IsToRun() && j.Compare(ctx) == nil && !j.IsChanged() // applyJob reports the error
}

// applyJob gives the job the wanted schedule. A job that is to stay is tested, too, if something has changed.
func (s *initRun) applyJob(ctx context.Context) (err error) {
	j := &s.job
	if j.Scheduler == nil && !j.wanted.HasAlerts() {
		return nil
	}
	if j.IsToRun() && !s.plan.CannotRead { // the exit code is not enough, because the operator's own additions can hide a failure
		j.Confirm, err = s.plan.ExpectBackup(ctx)
		if err != nil {
			return err
		}
	}
	if err := j.Apply(ctx); err != nil {
		return hint.Append(jobdir.WithExitCode(err), s.adviseAfterJobFailure())
	}
	if j.IsTested && s.plan.CannotRead {
		s.plan.AddUnproven("that the test run of the job has stored a backup, because these credentials cannot read; it has ended without an error")
	}
	if j.Installs() && !j.After.Has(j.Schedule) {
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
func (s *initRun) adviseAfterJobFailure() string {
	if !s.job.Existed() {
		return adviceToRepeat
	}
	return "the schedule is unchanged. Correct the settings in " + s.folder + ", or reinstall the job: " +
		"repeat this command with --schedule off, delete your own changes from " + s.job.Scheduler.Name() + " if any are left, and repeat it with a schedule"
}
