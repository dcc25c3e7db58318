package examine

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A comparison shows whether a cluster has lost its data. Such a cluster works, so only its backups show the loss.
type comparison struct {
	latest   thisnode.Backup // zero if there is nothing to compare
	revision int64           // of the cluster, or of this member if no leader has confirmed it
	// isMemberBehind means that this member is behind the backup, and that the revision of the cluster is unknown. The other
	// members may have the writes that it lacks.
	isMemberBehind bool
	lacksLeader    bool // so the keys were not compared
}

// A pendingComparison runs beside the check, because the store can be slow or down.
type pendingComparison struct {
	backups  *backupReader
	deadline time.Time // a check that ends earlier waits until then

	done   chan struct{} // closed when the fields below are final
	result comparison
	err    error
}

var errSlowStore = errors.New("they were not read in time")

// beginComparison starts to read the default repository, until ctx ends.
func (e *evidence) beginComparison(ctx context.Context, access ask.Access, endpoint string, opts cluster.Options) *pendingComparison {
	backups := e.newBackupReader(ctx)
	return compareInBackground(backups, opts, func() (comparison, error) { return compareCluster(ctx, access, endpoint, backups) })
}

func compareInBackground(backups *backupReader, opts cluster.Options, compare func() (comparison, error)) *pendingComparison {
	p := &pendingComparison{backups: backups, deadline: time.Now().Add(live.Patience(opts.Timeout)), done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.result, p.err = compare()
	}()
	return p
}

// compareMember compares the position of one member with the latest backup.
func compareMember(ctx context.Context, at thisnode.Position, get snapshot.Getter, backups *backupReader) (comparison, error) {
	backup, err := backups.latest(ctx, at, get)
	return comparison{latest: backup, revision: at.Revision, isMemberBehind: at.Revision < backup.Revision}, err
}

// compareCluster asks a member that seems behind for the revision of the cluster. It does so after it has found the
// backup, because otherwise a new backup could look like a loss.
func compareCluster(ctx context.Context, access ask.Access, endpoint string, backups *backupReader) (comparison, error) {
	client, err := access.Dial(ctx, endpoint)
	if err != nil {
		return comparison{}, err
	}
	defer client.Close()
	status, err := client.Status(ctx, endpoint)
	if err != nil {
		return comparison{}, err
	}
	at := thisnode.Position{ClusterID: status.Header.GetClusterId(), Revision: status.Header.GetRevision(), RaftIndex: status.RaftIndex}
	var get snapshot.Getter
	if status.Leader != 0 {
		get = client.Get
	}
	found, err := compareMember(ctx, at, get, backups)
	found.lacksLeader = get == nil
	if err != nil || !found.isMemberBehind || status.Leader == 0 {
		return found, err
	}
	resp, err := client.Get(ctx, ask.ProbeKey, clientv3.WithCountOnly())
	if err != nil {
		return comparison{}, err
	}
	return comparison{latest: found.latest, revision: resp.Header.GetRevision()}, nil
}

// compareWithBackups ends a comparison. Its revision only counts if the member of this node may have started empty, and has
// shown its position.
func (e *evidence) compareWithBackups(ctx context.Context, p *pendingComparison, opts cluster.Options) {
	var err error
	switch status := e.known.Member.Status; {
	case !p.backups.comparesRevision, e.own == "", status != nil && wasRestored(status.Revision, status.Index):
		found, failure := p.await(ctx)
		e.backup = comparison{latest: thisnode.Backup{Loss: found.latest.Loss, LossNext: found.latest.LossNext}, lacksLeader: found.lacksLeader}
		// In an outage, the problems say why the cluster cannot be read. A workstation need not have access to the store.
		if e.known.HasQuorum && e.ownOutage == nil && !errors.Is(failure, store.ErrConfig) {
			err = failure
		}
	case status != nil && (e.known.HasQuorum || status.LeaderID == 0):
		e.backup, err = p.await(ctx)
	case e.known.Member.Waiting:
		e.backup, err = e.compareFiles(ctx, p.backups, opts)
	}
	if errors.Is(err, errSlowStore) {
		err = fmt.Errorf("%w; a longer --sample, such as 30s, gives the store more time", err)
	}
	if (e.backup.isMemberBehind || e.backup.lacksLeader) && e.known.HasQuorum {
		err = errors.New("the cluster had no leader at that moment; check again")
	}
	if err != nil && !errors.Is(err, errNoCredentials) {
		e.gap(e.own, problem.GroupHistory, "the data was not compared with the backups in "+e.Backups.Repository+": "+err.Error())
	}
}

// compareFiles is for a member that serves no clients until it has quorum, so that only its files show its position.
func (e *evidence) compareFiles(ctx context.Context, backups *backupReader, opts cluster.Options) (comparison, error) {
	mayHavePeers := !e.Node.Operable() || e.overview.Scan.Elsewhere().Answered() != nil // only an operable node asks them
	if mayHavePeers {
		return comparison{}, errors.New("etcd waits for a quorum, and another member may have newer data")
	}
	at, err := e.files().Position(ctx)
	if err != nil {
		return comparison{}, err
	}
	return compareInBackground(backups, opts, func() (comparison, error) { return compareMember(ctx, at, nil, backups) }).await(ctx)
}

// await returns the comparison if it has succeeded by its deadline, or by now if that is later. It never waits for the role of
// this machine, because a metadata address may drop all packets.
func (p *pendingComparison) await(ctx context.Context) (comparison, error) {
	waiting, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	select {
	case <-p.done:
	case <-waiting.Done():
	case <-p.backups.needsRole:
	}
	if p.backups.lacksRole.Load() {
		return comparison{}, errNoCredentials
	}
	select {
	case <-p.done:
	case <-waiting.Done():
	}
	select {
	case <-p.done:
		if p.err != nil {
			return comparison{}, p.err
		}
		return p.result, nil
	default:
		return comparison{}, errSlowStore
	}
}

func lostData(e *evidence) []problem.Problem {
	if e.backup.isMemberBehind {
		return nil
	}
	return e.knownWithBackups().CompareWith(e.backup.revision, e.backup.latest)
}

func (e *evidence) knownWithBackups() thisnode.Known {
	known := e.known
	known.Backups, known.Drift = e.Backups, e.node.Drift
	return known
}
