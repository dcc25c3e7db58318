package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// setupJob is the part of snapshot init that concerns the scheduler.
type setupJob struct {
	wanted    backupjob.Schedule  // zero if the job is to stay as it is
	scheduler backupjob.Scheduler // nil if this machine has none
	files     []string            // that the scheduler gets

	before, after backupjob.Status
	lastBackup    time.Time // from this machine, before this run; it stands for the last run of cron
	isTested      bool
	limitChanged  bool
}

// installs reports whether this run schedules the job.
func (j *setupJob) installs() bool { return j.wanted != 0 && j.wanted != backupjob.Off }

func (j *setupJob) existed() bool { return j.before.Schedule != backupjob.Off }

func machineOf(a *app.App) backupjob.Machine {
	m := backupjob.Machine{Root: a.RootDir, ConfigHome: a.Getenv("XDG_CONFIG_HOME"), Home: a.Getenv("HOME")}
	m.IsRoot = os.Geteuid() == 0 || m.Root != "" // whoever has a root folder of their own is root in it
	if m.ConfigHome == "" && m.Home != "" {
		m.ConfigHome = filepath.Join(m.Home, ".config")
	}
	if u, err := user.Current(); err == nil {
		m.User = u.Username
		m.Home = m.Root + u.HomeDir
	}
	return m
}

// planJob finds the job of these settings, and checks that it can get the wanted schedule.
func (s *setup) planJob(ctx context.Context) error {
	j := &s.job
	j.before = backupjob.Status{Schedule: backupjob.Off}
	err := s.findJob(ctx)
	j.after = j.before
	switch {
	case errors.Is(err, backupjob.ErrNoScheduler) && !j.installs():
		return nil
	case err != nil && j.wanted == 0: // the rest works without a scheduler
		s.a.Warn("cannot check whether a job is scheduled: %v", err)
		return nil
	case err != nil || !j.installs():
		return err
	}
	j.files, err = j.scheduler.Plan(j.wanted)
	if errors.Is(err, backupjob.ErrOtherJob) {
		return cli.Guard(err)
	}
	return err
}

func (s *setup) findJob(ctx context.Context) (err error) {
	job := backupjob.Job{Variables: s.variables.Path}
	job.Host, _ = os.Hostname()
	if !store.IsRemote(s.repository.URL) {
		job.Folder = s.repository.URL
	}
	job.Program, err = exec.LookPath("etcdkit") // unlike the target of a link, this path outlasts an upgrade
	if err != nil {
		job.Program, err = os.Executable()
	}
	if err != nil {
		return err
	}
	scheduler, err := s.machine.Scheduler(ctx, job)
	if err != nil {
		return err
	}
	status, err := scheduler.Status(ctx, s.a.Now())
	if err != nil {
		return err
	}
	s.job.scheduler = scheduler
	s.job.before = status
	return nil
}

// needsLastBackup reports whether only the repository can show when the job has run.
func (j *setupJob) needsLastBackup() bool { return j.existed() && !j.before.RecordsRuns }

// findLastBackup looks for the newest backup from this machine among the newest backups of a repository.
func (j *setupJob) findLastBackup(ctx context.Context, listing *repository.Listing) {
	const batch, most = 8, 100
	host, _ := os.Hostname()
	isOwn := func(b *repository.Backup) bool { return b.Writer.Host == host }
	newest, _ := listing.Newest(ctx, batch, func(read []*repository.Backup) bool { // after an error, the time is shown as unknown
		return len(read) >= most || slices.ContainsFunc(read, isOwn)
	})
	for _, b := range newest {
		if isOwn(b) && b.CreatedAt.After(j.lastBackup) {
			j.lastBackup = b.CreatedAt
		}
	}
}

// applyJob gives the job the wanted schedule. A job that is to stay is tested, too.
func (s *setup) applyJob(ctx context.Context) (err error) {
	j := &s.job
	switch {
	case j.scheduler == nil:
		return nil
	case j.wanted == backupjob.Off:
		err = j.scheduler.Remove(ctx)
	case j.installs():
		err = j.scheduler.Install(ctx, j.wanted, s.testJob)
	case j.existed():
		err = s.testJob(ctx)
	}
	if err != nil {
		return hint.Append(err, s.adviseAfterJobFailure())
	}
	j.after, err = j.scheduler.Status(ctx, s.a.Now())
	if err != nil {
		return err
	}
	if j.wanted != 0 && j.after.Schedule != j.wanted {
		return hint.With(fmt.Errorf("the schedule of %s is %q, and not %s", j.scheduler.Name(), j.after.Times, j.wanted),
			"remove your own setting from the timer:%s", hint.Command("systemctl", "cat", j.scheduler.Name()))
	}
	if j.after.Problem != "" {
		s.a.Warn("the job will not run, because %s", j.after.Problem)
	}
	return s.writeLimit()
}

// adviseAfterJobFailure says what a failed run has left behind.
func (s *setup) adviseAfterJobFailure() string {
	if !s.job.existed() {
		return s.adviseRepeating()
	}
	return "the schedule is unchanged. Correct the settings in " + s.folder + ", or install the job anew: " +
		"repeat this command with --schedule off, delete your own changes from " + s.job.scheduler.Name() + " if any are left, and repeat it with a schedule"
}

// writeLimit fits the limit of the age check to a new schedule. Otherwise a limit that the operator has set stays.
func (s *setup) writeLimit() error {
	j, limit := &s.job, s.variables.Values[backupjob.MaxAgeVariable]
	if !j.installs() || (limit != "" && j.wanted == j.before.Schedule) {
		return nil
	}
	j.limitChanged = limit != "" && limit != j.wanted.MaxAge()
	s.variables.Set(backupjob.MaxAgeVariable, j.wanted.MaxAge())
	return s.variables.Write()
}

// testJob runs the job as its scheduler will. Its exit code is not enough, because the operator's own additions can hide a failure.
func (s *setup) testJob(ctx context.Context) error {
	before, err := repository.ReadListing(ctx, s.store, "")
	if err != nil {
		return err
	}
	done := s.a.Waiting(2*time.Second, "a test run of the job")
	printed, err := s.job.scheduler.Try(ctx)
	done()
	if err == nil {
		err = s.requireNewObject(ctx, before)
	}
	printed = strings.TrimSpace(printed)
	if err != nil && printed != "" {
		err = hint.Replace(err, "the job has printed:\n> %s", strings.ReplaceAll(output.PrintableLines(printed), "\n", "\n> "))
	}
	if err != nil {
		return fmt.Errorf("the job fails as %s runs it: %w", s.job.scheduler.Name(), err)
	}
	s.job.isTested = true
	return nil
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
