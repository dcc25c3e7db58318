package examine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

var errNoCredentials = errors.New("this machine has no credentials for the store")

// A backupReader reads the default repository for one examination.
type backupReader struct {
	location         string // ends with a slash
	comparesRevision bool   // see thisnode.MayHaveStartedEmpty
	open             func() (store.Store, error)
	latest           func(context.Context, thisnode.Position, snapshot.Getter) (thisnode.Backup, error) // see readLatest

	needsRole chan struct{} // closed when the metadata service is asked
	lacksRole atomic.Bool   // that request has not succeeded, or not yet
}

// newBackupReader returns a reader that works until ctx ends. Only a node of etcd asks for its role.
func (e *evidence) newBackupReader(ctx context.Context) *backupReader {
	r := &backupReader{location: store.WithSlash(e.Backups.Repository), needsRole: make(chan struct{})}
	r.comparesRevision = thisnode.MayHaveStartedEmpty(e.Node, e.Now())
	r.latest = r.readLatest
	open, isNode := e.OpenBackups, e.Node.LocalURL != ""
	r.open = sync.OnceValues(func() (store.Store, error) {
		repo, err := open(ctx, false)
		if !isNode || !errors.Is(err, store.ErrConfig) {
			return repo, err
		}
		r.lacksRole.Store(true)
		close(r.needsRole)
		repo, err = open(ctx, true)
		r.lacksRole.Store(err != nil)
		return repo, err
	})
	return r
}

// readLatest returns what the backups say about the cluster of a member. It is zero if there is nothing to compare. get
// reads the keys of the cluster, and is nil if it has no leader.
func (r *backupReader) readLatest(ctx context.Context, at thisnode.Position, get snapshot.Getter) (none thisnode.Backup, err error) {
	cluster := output.ID(at.ClusterID)
	listing, lastID, err := r.list(ctx, cluster)
	if err != nil || len(listing.Manifests) == 0 {
		return none, err
	}
	latest, read, err := listing.Choose(ctx, repository.Choice{Name: "latest", OlderOK: true})
	if err != nil {
		return none, err
	}
	if wasRestored(at.Revision, at.RaftIndex) && !mayContinue(at, latest) { // then it differs from its backups on purpose
		return none, nil
	}
	view := listing.View(lastID, read)
	err = view.CheckLatest(ctx, latest)
	loss, isLost := errors.AsType[repository.Loss](err)
	if errors.Is(err, repository.ErrAmbiguous) || (err != nil && !isLost) { // with two clusters, the other one may lack the data
		return none, err
	}
	var b thisnode.Backup
	if isLost {
		b.Loss, b.LossNext = loss.Error(), loss.Advice(r.location)+"\nif the data is back already, the next backup ends this warning"
	}
	showsLowerRevision := r.comparesRevision && at.Revision < latest.EarliestRevision()
	if get != nil && !isLost && !showsLowerRevision {
		err = snapshot.CheckLiveKeys(ctx, get, view, latest)
		if vanished, ok := errors.AsType[repository.Loss](err); ok {
			b.Loss, b.LossNext = vanished.Error(), vanished.Advice(r.location)
		} else if err != nil {
			return none, err
		}
	}
	if !r.comparesRevision || (isLost && loss.IsRollback()) {
		return b, nil
	}
	b.Source, b.Revision = r.location+repository.ShortID(latest.Name), latest.EarliestRevision()
	b.Time, b.Clusters = latest.CreatedAt, slices.Compact([]string{cluster, lastID})
	if isLost || view.Omitted(ctx, latest) != nil { // an ID would make the choice for the operator
		b.Source = r.location + lastID + "/latest"
	}
	return b, nil
}

func wasRestored(revision int64, raftIndex uint64) bool {
	return revision > 1 && etcd.WasRestored(revision, raftIndex)
}

// mayContinue reports whether a member may have got to its position from a backup, without a restore.
func mayContinue(at thisnode.Position, b *repository.Backup) bool {
	return at.Revision >= b.EarliestRevision() && !timeline.RaftLogIsShorter(b.Facts(), &timeline.Backup{Earliest: at.Revision, RaftIndex: at.RaftIndex})
}

// list returns the backups of a cluster, and the ID that they have. A restored cluster gets its first ID back if it starts empty
// with its first settings. Until it is saved, only the backups under its later ID show that.
func (r *backupReader) list(ctx context.Context, cluster string) (*repository.Listing, string, error) {
	repo, err := r.open()
	if err != nil {
		return nil, "", err
	}
	if !r.comparesRevision {
		own, err := repository.ReadListing(ctx, repo, cluster)
		return own, cluster, err
	}
	all, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return nil, "", err
	}
	succession, err := all.Succession(ctx)
	own, later := timeline.Cluster{ID: cluster}, timeline.Cluster{ID: succession.LastClaimant(cluster)}
	for _, c := range succession {
		switch c.ID {
		case own.ID:
			own = c
		case later.ID:
			later = c
		}
	}
	if later.Last.After(own.Last) {
		cluster = later.ID
	}
	return all.Of(cluster), cluster, err
}
