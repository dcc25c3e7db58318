package examine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// latestBackup returns the latest backup of a cluster, or the zero value if it has none.
type latestBackup func(ctx context.Context, clusterID string) (diagnosis.Backup, error)

// A comparison shows whether all members have started empty. Such a cluster works and has its old ID, so only its
// backups show the loss.
type comparison struct {
	latest   diagnosis.Backup // zero if there is nothing to compare
	revision int64            // of the cluster, or of this member if no leader has confirmed it
	// isMemberBehind means that this member is behind the backup, and that the revision of the cluster is unknown. The other
	// members may have the writes that it lacks.
	isMemberBehind bool
}

// A pendingComparison runs beside the check, because the store can be slow or down.
type pendingComparison struct {
	latest   latestBackup
	deadline time.Time // a check that ends earlier waits until then

	done   chan struct{} // closed when the fields below are final
	result comparison
	err    error
}

var errSlowStore = errors.New("they were not read in time")

// NeedsBackups reports whether an examination would now compare the cluster with its backups.
func (x *Examiner) NeedsBackups() bool {
	return !x.IsDeciding && diagnosis.MayHaveStartedEmpty(x.Node, x.Now())
}

// beginComparison starts to read the default repository, until ctx ends. It returns nil if the comparison is skipped.
func (e *evidence) beginComparison(ctx context.Context, doors health.Doors, endpoint string, opts health.Options) *pendingComparison {
	if e.OpenBackups == nil {
		return nil
	}
	return compareInBackground(e.readLatest, opts, func(latest latestBackup) (comparison, error) {
		return compareCluster(ctx, doors, endpoint, latest)
	})
}

func compareInBackground(latest latestBackup, opts health.Options, compare func(latestBackup) (comparison, error)) *pendingComparison {
	p := &pendingComparison{latest: latest, deadline: time.Now().Add(live.Patience(opts.Timeout)), done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.result, p.err = compare(latest)
	}()
	return p
}

// compareMember compares the position of one member with the latest backup.
func compareMember(ctx context.Context, at diagnosis.Position, latest latestBackup) (comparison, error) {
	if at.Revision > 1 && etcd.WasRestored(at.Revision, at.RaftIndex) { // then it is behind its backups on purpose
		return comparison{}, nil
	}
	backup, err := latest(ctx, output.ID(at.ClusterID))
	return comparison{latest: backup, revision: at.Revision, isMemberBehind: at.Revision < backup.Revision}, err
}

// compareCluster asks a member that seems behind for the revision of the cluster. It does so after it has found the
// backup, because otherwise a new backup could look like a loss.
func compareCluster(ctx context.Context, doors health.Doors, endpoint string, latest latestBackup) (comparison, error) {
	client, err := doors.Dial(ctx, endpoint)
	if err != nil {
		return comparison{}, err
	}
	defer client.Close()
	status, err := client.Status(ctx, endpoint)
	if err != nil {
		return comparison{}, err
	}
	at := diagnosis.Position{ClusterID: status.Header.GetClusterId(), Revision: status.Header.GetRevision(), RaftIndex: status.RaftIndex}
	found, err := compareMember(ctx, at, latest)
	if err != nil || !found.isMemberBehind || status.Leader == 0 {
		return found, err
	}
	resp, err := client.Get(ctx, health.ProbeKey, clientv3.WithCountOnly())
	if err != nil {
		return comparison{}, err
	}
	return comparison{latest: found.latest, revision: resp.Header.GetRevision()}, nil
}

// compareWithBackups ends a comparison, if the member of this node has shown its position.
func (e *evidence) compareWithBackups(ctx context.Context, p *pendingComparison, opts health.Options) {
	var err error
	switch status := e.known.Member.Status; {
	case status != nil && (e.known.HasQuorum || status.LeaderID == 0):
		e.backup, err = p.await(ctx)
		if errors.Is(err, errSlowStore) {
			err = fmt.Errorf("%w; a longer --sample, such as 30s, gives the store more time", err)
		}
	case e.known.Member.Waiting:
		e.backup, err = e.compareFiles(ctx, p.latest, opts)
	}
	if e.backup.isMemberBehind && e.known.HasQuorum {
		err = errors.New("the cluster had no leader at that moment; check again")
	}
	if err != nil {
		e.gap(e.own, health.KindHistory, "the data was not compared with the backups in "+e.Backups.Repository+": "+err.Error())
	}
}

// compareFiles is for a member that serves no clients until it has quorum, so that only its files show its position.
func (e *evidence) compareFiles(ctx context.Context, latest latestBackup, opts health.Options) (comparison, error) {
	mayHavePeers := !e.Node.Operable() || e.picture.Survey.Elsewhere().Answered() != nil // only an operable node asks them
	if mayHavePeers {
		return comparison{}, errors.New("etcd waits for a quorum, and another member may have newer data")
	}
	at, err := e.files().Position(ctx)
	if err != nil {
		return comparison{}, err
	}
	compare := func(latest latestBackup) (comparison, error) { return compareMember(ctx, at, latest) }
	return compareInBackground(latest, opts, compare).await(ctx)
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
		return comparison{}, errSlowStore
	}
}

func lostData(e *evidence) []health.Problem {
	if e.backup.isMemberBehind {
		return nil
	}
	return e.knownWithBackups().CompareWith(e.backup.revision, e.backup.latest)
}

func (e *evidence) knownWithBackups() diagnosis.Known {
	known := e.known
	known.Backups, known.Drift = e.Backups, e.node.Drift
	return known
}

// readLatest is the latestBackup of the default repository.
func (g Given) readLatest(ctx context.Context, cluster string) (diagnosis.Backup, error) {
	repo, err := g.OpenBackups(ctx)
	if err != nil {
		return diagnosis.Backup{}, err
	}
	location := store.WithSlash(g.Backups.Repository)
	listing, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return diagnosis.Backup{}, err
	}
	succession, err := listing.Succession(ctx)
	if err != nil {
		return diagnosis.Backup{}, err
	}
	// A restored cluster gets its first ID back if it starts empty with its first settings.
	lastID := cmp.Or(succession.LastClaimant(cluster), cluster)
	listing = listing.Of(lastID)
	if len(listing.Manifests) == 0 {
		return diagnosis.Backup{}, nil
	}
	latest, read, err := listing.Choose(ctx, repository.Choice{Name: "latest", OlderOK: true})
	if err != nil {
		return diagnosis.Backup{}, err
	}
	view := listing.View(lastID, read)
	err = view.CheckLatest(ctx, latest)
	setback, ok := errors.AsType[repository.Loss](err)
	if ok && setback.IsRollback() {
		return diagnosis.Backup{Setback: setback.Error(), SetbackNext: setback.Advice(location)}, nil
	}
	isEmptied := errors.Is(err, repository.ErrLoss)
	if err != nil && !isEmptied {
		return diagnosis.Backup{}, err
	}
	b := diagnosis.Backup{
		Source: location + repository.ShortID(latest.Name), Revision: latest.EarliestRevision(),
		Time: latest.CreatedAt, Clusters: slices.Compact([]string{cluster, lastID}),
	}
	if isEmptied || view.Omitted(ctx, latest) != nil { // an ID would make the choice for the operator
		b.Source = location + lastID + "/latest"
	}
	return b, nil
}
