package restoreplan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Peak is the highest revision of some clusters, and the cluster that has reached it. It is zero for no clusters.
type Peak struct {
	Cluster  string
	Revision int64
}

func (p Peak) String() string {
	return fmt.Sprintf("cluster %s has reached revision %d", p.Cluster, p.Revision)
}

func higher(a, b Peak) Peak {
	if b.Revision > a.Revision {
		return b
	}
	return a
}

// Reached has the highest revisions that a repository shows, by how their clusters relate to a backup.
type Reached struct {
	Own        Peak // the cluster of the backup
	Successors Peak // clusters that earlier restores have linked with it, see timeline.Succession.Linked
	// Unclaimed are the other clusters that began after the backup. One of them may be an earlier restore that was
	// saved without --continues, but also a rehearsal or another cluster.
	Unclaimed Peak
	All       Peak
}

// related returns the highest revision that the clients of the restored cluster have certainly been able to see.
func (r Reached) related() Peak { return higher(r.Own, r.Successors) }

// ReadReached reads the revisions in the repository of an opened backup. later can be nil. It returns what it could
// read, also with an error. If the claims are unreadable, no cluster counts as a successor.
func ReadReached(ctx context.Context, repo store.Store, o *repository.Opened, later *repository.Omitted) (Reached, error) {
	known := max(o.Reached, o.Revision)
	if later != nil {
		known = max(known, later.Archived)
	}
	found, err := repository.ReadPeaks(ctx, repo)
	linked, linkErr := linkedClusters(ctx, repo, o.Manifest.ClusterID, found)
	return reachedIn(found, o.Manifest, known, linked), errors.Join(err, linkErr)
}

// reachedIn sorts the revisions of backups and change logs by their relation to m, whose cluster has reached at least known.
func reachedIn(found *repository.Contents, m *repository.Manifest, known int64, linked []string) (r Reached) {
	r.Own = Peak{m.ClusterID, max(known, m.LatestRevision())}
	r.All = r.Own
	existedBefore := make(map[string]bool)
	var peaks []Peak
	for _, b := range found.Backups {
		peaks = append(peaks, Peak{b.ClusterID, max(b.LatestRevision(), b.RevisionAfter)})
		if b.CreatedAt.Before(m.CreatedAt) {
			existedBefore[b.ClusterID] = true
		}
	}
	for _, w := range found.Windows {
		peaks = append(peaks, Peak{w.ClusterID, max(w.Last+w.MissingAfter, w.BrokenUpTo)})
	}
	for _, p := range peaks {
		r.All = higher(r.All, p)
		switch {
		case p.Cluster == m.ClusterID:
			r.Own = higher(r.Own, p)
		case slices.Contains(linked, p.Cluster):
			r.Successors = higher(r.Successors, p)
		case !existedBefore[p.Cluster]:
			r.Unclaimed = higher(r.Unclaimed, p)
		}
	}
	return r
}

// linkedClusters returns the clusters that claims link with one cluster.
func linkedClusters(ctx context.Context, repo store.Store, cluster string, found *repository.Contents) ([]string, error) {
	if len(repository.Clusters(found.Backups)) < 2 {
		return nil, nil
	}
	l, err := repository.ReadListing(ctx, repo, "")
	if err != nil {
		return nil, err
	}
	succession, err := l.Succession(ctx)
	return succession.Linked(cluster), err
}
