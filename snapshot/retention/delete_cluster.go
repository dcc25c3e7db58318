package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// checkWhole returns an error unless the decisions are about all backups of one cluster.
func (p *Pruned) checkWhole(l *repository.Listing, all []*repository.Backup, cluster string) error {
	switch {
	case cluster == "":
		return errors.New("delete a whole cluster: its ID is missing")
	case len(all) == 0:
		return l.SuggestList(fmt.Errorf("cluster %s: %w", cluster, repository.ErrNoBackup))
	case len(p.Decisions) < len(all):
		return hint.With(fmt.Errorf("%w: cluster %s has just saved another backup", ErrProtected, cluster), "nothing was deleted; the cluster still runs, so check that it is the one that you mean")
	}
	return nil
}

// remains is what a cluster has besides its backups: its change log, and its "unchanged" records. They go with its last
// backup, because no prune looks at a cluster without backups.
type remains struct {
	log     changelog.Trimmed
	objects [][]string // see store.DeleteAll
}

// findRemains returns the remains of a cluster, or ErrProtected if a part of its change log is locked.
func findRemains(ctx context.Context, l *repository.Listing, cluster string, now time.Time) (*remains, error) {
	r := &remains{log: changelog.Trimmed{ClusterID: cluster, UpTo: l.View(cluster, nil).Timeline.Reached()}}
	log := l.Logs[cluster]
	err := store.Each(len(log), func(i int) error {
		switch reason, err := readLocks(ctx, l.Repo, now, log[i].Key); {
		case err != nil:
			return fmt.Errorf("read the lock of the change log: %w", err)
		case reason != "":
			return fmt.Errorf("%w: the change log of cluster %s is %s", ErrProtected, cluster, reason)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, o := range log {
		r.objects = append(r.objects, []string{o.Key})
		r.log.Objects++
		r.log.Bytes += o.Size
	}
	for _, o := range l.Of(cluster).Seen {
		r.objects = append(r.objects, append([]string{cluster + "/" + o.Base + repository.SeenSuffix}, l.SignaturesOf(o)...))
	}
	return r, nil
}

// deleteRemains deletes the remains of a cluster. It runs before the backups are deleted, so that the same command
// can finish an interrupted deletion.
func (p *Pruned) deleteRemains(ctx context.Context, l *repository.Listing, cluster string, now time.Time) error {
	r, err := findRemains(ctx, l, cluster, now)
	if err != nil {
		return err
	}
	if !p.DryRun {
		done, err := store.DeleteAll(ctx, l.Repo, r.objects)
		if err != nil {
			return fmt.Errorf("delete the change log: %w", err)
		}
		for _, d := range done {
			if d.Err != nil {
				return fmt.Errorf("%w: a part of cluster %s is %s", ErrProtected, cluster, protectedReason(d.Err))
			}
		}
		r.log.Deleted = true
	}
	if r.log.Objects > 0 {
		p.Logs = append(p.Logs, r.log)
	}
	return nil
}
