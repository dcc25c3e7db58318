package examination

import (
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// LatestBackup returns the latest backup of a cluster, or the zero value if it has none.
type LatestBackup func(ctx context.Context, clusterID string) (diagnosis.Backup, error)

// A comparison shows whether all members have started empty. Such a cluster works and has its old ID, so only its
// backups show the loss.
type comparison struct {
	backups  diagnosis.Backups
	latest   diagnosis.Backup // zero if there is nothing to compare
	revision int64            // of the cluster
	// hasNoLeader means that the revision of the cluster is unknown. A member that is behind its backup may have missed writes that
	// the other members have.
	hasNoLeader bool
}

// A pendingComparison runs beside the check, because the store can be slow or down.
type pendingComparison struct {
	backups  diagnosis.Backups
	latest   LatestBackup
	patience time.Duration // with the store
	deadline time.Time     // a check that ends earlier waits until then

	done   chan struct{} // closed when the fields below are final
	result comparison
	err    error
}

// beginComparison starts to read the default repository, until ctx ends. It returns nil if the comparison is skipped.
func (x *Examiner) beginComparison(ctx context.Context, doors health.Doors, endpoint string, opts health.Options) *pendingComparison {
	if !diagnosis.MayHaveStartedEmpty(x.Node, x.Now()) {
		return nil
	}
	p := &pendingComparison{backups: x.Sources.Backups(), patience: live.Patience(opts.Timeout), done: make(chan struct{})}
	if p.backups.Repository == "" {
		return nil
	}
	p.latest, p.deadline = x.Sources.LocateBackups(p.backups.Repository), time.Now().Add(p.patience)
	go func() {
		defer close(p.done)
		p.result, p.err = compare(ctx, doors, endpoint, p.latest)
		p.result.backups = p.backups
	}()
	return p
}

// compare finds the latest backup and then the revision of the cluster. In the other order, a new backup could look like a loss.
func compare(ctx context.Context, doors health.Doors, endpoint string, latest LatestBackup) (comparison, error) {
	client, err := doors.Dial(ctx, endpoint)
	if err != nil {
		return comparison{}, err
	}
	defer client.Close()
	status, err := client.Status(ctx, endpoint)
	if err != nil || etcd.WasRestored(status.Header.GetRevision(), status.RaftIndex) { // then it is behind its backups on purpose
		return comparison{}, err
	}
	backup, err := latest(ctx, output.ID(status.Header.GetClusterId()))
	if err != nil || backup.Revision == 0 {
		return comparison{latest: backup}, err
	}
	if status.Leader == 0 {
		return comparison{latest: backup, hasNoLeader: true}, nil
	}
	resp, err := client.Get(ctx, health.ProbeKey, clientv3.WithCountOnly())
	if err != nil {
		return comparison{}, err
	}
	return comparison{latest: backup, revision: resp.Header.GetRevision()}, nil
}

// compareStored is compare for a member that serves no clients until it has quorum, so that only its files show its position.
func (p *pendingComparison) compareStored(ctx context.Context, stored diagnosis.Position) (comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, p.patience)
	defer cancel()
	if stored.Revision > 1 && etcd.WasRestored(stored.Revision, stored.RaftIndex) {
		return comparison{}, nil
	}
	backup, err := p.latest(ctx, output.ID(stored.ClusterID))
	if err != nil || backup.Revision <= stored.Revision {
		return comparison{}, err
	}
	return comparison{backups: p.backups, latest: backup, hasNoLeader: true}, nil
}

// compareWithBackups ends a comparison, if the member of this node has shown its position.
func (e *evidence) compareWithBackups(ctx context.Context, p *pendingComparison) {
	status, standing := e.known.Member.Status, e.node.Standing
	waitsAlone := e.known.Member.Waiting && standing.Peers == diagnosis.NoCluster // a peer that runs may have newer data
	var err error
	switch {
	case status != nil && (e.known.HasQuorum || status.LeaderID == 0):
		e.backup, err = p.await(ctx)
	case waitsAlone && standing.Stored.ClusterID != 0:
		e.backup, err = p.compareStored(ctx, standing.Stored)
	}
	if e.backup.hasNoLeader && e.known.HasQuorum {
		err = errors.New("the cluster had no leader at that moment; check again")
	}
	if err != nil {
		e.gap(e.own, health.KindHistory, "the data was not compared with the backups in "+p.backups.Repository+": "+err.Error())
	}
}

// await returns the comparison if it has succeeded by its deadline, or by now if that is later.
func (p *pendingComparison) await(ctx context.Context) (comparison, error) {
	select {
	case <-p.done:
	case <-ctx.Done():
	case <-time.After(time.Until(p.deadline)):
	}
	select {
	case <-p.done:
		if p.err != nil {
			return comparison{}, p.err
		}
		return p.result, nil
	default:
		return comparison{}, errors.New("they were not read in time; a longer --sample, such as 30s, gives the store more time")
	}
}

// withNewestSource makes the steps for a lost quorum restore the latest backup, if that is newer than the data of every
// member that answers. A restore raises the revision, so that no later check could notice the loss.
func (e *evidence) withNewestSource(steps hint.Steps) hint.Steps {
	isUpToDate := func(m health.Member) bool { return m.Status != nil && m.Status.Revision >= e.backup.latest.Revision }
	if !e.backup.hasNoLeader || slices.ContainsFunc(e.members.Members, isUpToDate) {
		return steps
	}
	return e.knownWithBackups().WithBackupAsSource(steps, e.backup.latest)
}

func lostData(e *evidence) []health.Problem {
	if e.backup.hasNoLeader {
		return nil
	}
	return e.knownWithBackups().CompareWith(e.backup.revision, e.backup.latest)
}

func (e *evidence) knownWithBackups() diagnosis.Known {
	known := e.known
	known.Backups = e.backup.backups
	return known
}
