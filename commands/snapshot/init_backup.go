package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/setup"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// saveAndDrill takes a backup unless the last one still proves the settings, and verifies it as far as this machine can.
func (s *initRun) saveAndDrill(ctx context.Context, job jobView) error {
	repo, err := job.located.OpenTarget(ctx, job.App)
	if err != nil {
		return err
	}
	host, _ := os.Hostname()
	earlier := s.plan.Earlier(ctx, s.clusterID, host)
	saved := earlier.Reusable
	s.isReused = saved != nil && !s.hasNewSettings && s.job.isUnchanged(ctx)
	if !s.isReused {
		saved, err = s.save(ctx, job, repo, earlier.HasSaved)
		if err != nil {
			return fmt.Errorf("take the first backup: %w", err)
		}
	}
	s.backup = repository.ShortID(saved.Name)
	s.plan.CheckRoom(ctx, s.name, job.located.Keep, saved, s.job.Scheduled().AverageGap())
	canVerify := s.plan.Finish(ctx, saved.ClusterID)
	if err := s.report(nil); err != nil || !canVerify {
		return err
	}
	room := setup.Room{Machine: s.a.Machine, Scratch: os.TempDir()}
	if on, err := disk.StatFilesystem(room.Scratch); err == nil {
		room.IsInMemory = on.Type == "tmpfs"
	}
	s.level = s.plan.AffordableLevel(ctx, saved.SnapshotBytes, room)
	if err := sources.Unreachable(s.verify(ctx, job, repo, saved)); err != nil {
		return fmt.Errorf("verify the first backup: %w", err)
	}
	return nil
}

// save takes a backup as the job would, but does not prune. A loss of data is only a warning, because such a cluster needs backups, too.
func (s *initRun) save(ctx context.Context, job jobView, repo store.Store, isTest bool) (*repository.Manifest, error) {
	if job.GCPercent != nil {
		job.GCPercent(garbagePercent)
	}
	opts, err := withRepository(job.App, job.located, snapshot.SaveOptions{})
	if err != nil {
		return nil, err
	}
	if isTest {
		opts.Labels = map[string]string{timeline.TestLabel: "true"}
	}
	src, err := clusterSource(ctx, job.App, presumedMembers, nil)
	if err != nil {
		return nil, err
	}
	end := showProgress(job.App, &opts)
	o, err := snapshot.Backup(ctx, src, repo, snapshot.BackupOptions{SaveOptions: opts, FailsWithoutQuorum: true})
	end(o.Saved)
	if err != nil {
		return nil, sources.StoreKind(adviseRoom(ctx, job.App, err, job.located, false))
	}
	d := destinationOf(s.named(), repo)
	d.expectsNew = true
	d.check(job.App, o.Saved)
	if errors.Is(o.Failure, snapshot.ErrUnreliable) {
		return nil, cli.CannotTell(o.Failure)
	}
	if loss := judgeLoss(o.Loss, s.named()); loss != nil {
		job.Warn("%v\n%s", loss, hint.Of(loss))
	}
	warnOfV2Keys(ctx, job.App, o.Manifest.EtcdVersion, o.Manifest.Endpoint)
	return o.Manifest, o.Failure
}

// verify fails only for a backup that is damaged or cannot be read. The setup must work for a cluster in trouble, too.
func (s *initRun) verify(ctx context.Context, job jobView, repo store.Store, saved *repository.Manifest) error {
	opts, err := withKeys(job.App, job.located, verify.Options{Level: s.level})
	if err != nil {
		return err
	}
	meter := progress.To(job.Err, job.Redraws(), job.Now, "verifying")
	if !job.Global.Quiet {
		opts.Progress = meter.Update
	}
	var results []*repository.Verification
	b, _, err := repository.Choose(ctx, repo, repository.Choice{Cluster: saved.ClusterID, Name: saved.Name})
	if err == nil {
		results, err = verifyEach(ctx, repo, []*repository.Backup{b}, opts)
	}
	meter.Done()
	if len(results) == 0 {
		return err
	}
	s.drill, err = results[0], errors.Join(err, judgeVerified(results))
	if flaw := judgeUse(results); flaw != nil && err == nil {
		job.Warn("%v; %s", flaw, hint.Of(flaw))
	}
	if err == nil || s.a.Format != output.Simple { // the result is shown only for a failure
		job.Out = io.Discard
	}
	return reportVerified(ctx, job.App, results, err)
}

// warnOfV2Keys asks the member that has sent the backup, and then the endpoints of the job. etcd 3.6 has no such keys.
func warnOfV2Keys(ctx context.Context, job *app.App, version, endpoint string) {
	conn, err := job.Connection()
	if err != nil || (!strings.HasPrefix(version, "3.4.") && !strings.HasPrefix(version, "3.5.")) {
		return
	}
	if has, _ := sources.HasV2Keys(ctx, job, append([]string{endpoint}, conn.Endpoints...)...); has {
		job.Warn("the cluster has keys of the v2 API, which no snapshot contains; move them to the v3 API, or back them up separately")
	}
}
