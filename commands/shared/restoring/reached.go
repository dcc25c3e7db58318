package restoring

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// peak is the highest revision of some clusters, and the cluster that has reached it. It is zero for no clusters.
type peak struct {
	cluster  string
	revision int64
}

func (p peak) String() string {
	return fmt.Sprintf("cluster %s has reached revision %d", p.cluster, p.revision)
}

func higher(a, b peak) peak {
	if b.revision > a.revision {
		return b
	}
	return a
}

// reached has the highest revisions that a repository shows, by how their clusters relate to a backup.
type reached struct {
	own        peak // the cluster of the backup
	successors peak // clusters that earlier restores have linked with it, see timeline.Succession.Linked
	// unclaimed are the other clusters that began after the backup. One of them may be an earlier restore that was
	// saved without --continues, but also a rehearsal or another cluster.
	unclaimed peak
	all       peak
}

// related returns the highest revision that the clients of the restored cluster have certainly been able to see.
func (r *reached) related() peak { return higher(r.own, r.successors) }

// readReached reads the revisions in the repository of the source. What is unreadable must not prevent a restore.
func (s *source) readReached(ctx context.Context, a *app.App) *reached {
	m := s.opened.Manifest
	r := &reached{own: peak{m.ClusterID, max(s.opened.Reached, s.opened.Revision, m.LatestRevision())}}
	if s.later != nil {
		r.own.revision = max(r.own.revision, s.later.Archived)
	}
	r.all = r.own
	found, err := repository.ReadPeaks(ctx, s.from.Store)
	err = errors.Join(err, r.add(ctx, s, found))
	if err != nil && ctx.Err() == nil {
		a.Warn("the repository may have higher revisions than those that could be read: %v", err)
	}
	return r
}

// add adds the revisions of the backups and change logs. If the claims are unreadable, no cluster counts as a successor.
func (r *reached) add(ctx context.Context, s *source, found *repository.Contents) error {
	m := s.opened.Manifest
	linked, err := linkedClusters(ctx, s, found)
	existedBefore := make(map[string]bool)
	var peaks []peak
	for _, b := range found.Backups {
		peaks = append(peaks, peak{b.ClusterID, max(b.LatestRevision(), b.RevisionAfter)})
		if b.CreatedAt.Before(m.CreatedAt) {
			existedBefore[b.ClusterID] = true
		}
	}
	for _, w := range found.Windows {
		peaks = append(peaks, peak{w.ClusterID, max(w.Last+w.MissingAfter, w.BrokenUpTo)})
	}
	for _, p := range peaks {
		r.all = higher(r.all, p)
		switch {
		case p.cluster == m.ClusterID:
			r.own = higher(r.own, p)
		case slices.Contains(linked, p.cluster):
			r.successors = higher(r.successors, p)
		case !existedBefore[p.cluster]:
			r.unclaimed = higher(r.unclaimed, p)
		}
	}
	return err
}

// linkedClusters returns the clusters that claims link with that of the source.
func linkedClusters(ctx context.Context, s *source, found *repository.Contents) ([]string, error) {
	if len(repository.Clusters(found.Backups)) < 2 {
		return nil, nil
	}
	l, err := repository.ReadListing(ctx, s.from.Store, "")
	if err != nil {
		return nil, err
	}
	succession, err := l.Succession(ctx)
	return succession.Linked(s.opened.Manifest.ClusterID), err
}
