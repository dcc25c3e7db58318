package repository

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// ErrLoss matches every Loss.
var ErrLoss = errors.New("the cluster has lost data")

// Loss says that the newest state of a cluster lacks data that an earlier backup has: the cluster was set back, or emptied.
type Loss interface {
	error
	// Advice says how to get the data back, and how to accept its loss. location ends with a slash.
	Advice(location string) string
}

// CheckLoss returns a Loss if Age fails for lost data, and another error if it could not look. If the repository has backups of
// several clusters, cluster is required.
func CheckLoss(ctx context.Context, repo store.Store, cluster string, now time.Time) error {
	l, err := readIndexed(ctx, repo, cluster)
	if err != nil {
		return err
	}
	v, newest, err := l.viewOfNewest(ctx, 1, now)
	if err != nil || newest == nil {
		return err
	}
	return v.checkLoss(ctx, newest)
}

// viewOfNewest reads the backups of the only cluster up to the newest good one, which it also returns. That backup can be nil.
// batch is the number of backups to read first.
func (l *Listing) viewOfNewest(ctx context.Context, batch int, now time.Time) (*View, *Backup, error) {
	if err := l.oneCluster(ctx); err != nil {
		return nil, nil, err
	}
	all, err := l.Newest(ctx, batch, func(all []*Backup) bool {
		return slices.ContainsFunc(viewOf(all).Timeline.Current().Bases(false), func(b *timeline.Backup) bool { return !InFuture(b.Created, now) })
	})
	if err != nil {
		return nil, nil, err
	}
	v := l.View(cmp.Or(append(l.Clusters(), "")...), all)
	return v, v.Backup(v.Timeline.Current().Latest(false)), nil
}

// checkLoss returns the Loss in the history of a backup of the view, if there is one.
func (v *View) checkLoss(ctx context.Context, b *Backup) error {
	if err := v.checkSetback(ctx, b); err != nil {
		return err
	}
	return v.checkEmptied(ctx, b)
}
