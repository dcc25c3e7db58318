package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	// Before returns the last state with the data, or nil if the repository no longer has one.
	Before() *State
	// IsRollback reports whether the revision has gone back.
	IsRollback() bool
	// affects reports whether a backup of the view is from after the loss.
	affects(*View, *Backup) bool
}

// State names a state of a cluster that can be restored.
type State struct {
	Cluster, Name string // of a backup
	Created       time.Time
	Revision      int64 // up to which the change log continues the backup, or 0
	// MayBeContinued means that a change log may have further writes from before the loss, up to an unknown revision.
	MayBeContinued bool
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

// checkLoss returns the Loss in the history of a backup of the view, if there is one. If a second cluster with the same ID can
// explain it, the error also has a *RivalsError.
func (v *View) checkLoss(ctx context.Context, b *Backup) error {
	lost := v.checkSetback(ctx, b)
	if lost == nil {
		lost = v.checkEmptied(ctx, b)
	}
	if !errors.Is(lost, ErrLoss) {
		return lost
	}
	if rivals, _ := v.findRivals(ctx); rivals != nil { // in doubt, the loss stands alone
		return rivals.advise(fmt.Errorf("%w; %w", lost, rivals))
	}
	return lost
}

// CheckLatest returns a Loss if the latest backup of the view is from after one, and a *RivalsError if latest is ambiguous.
func (v *View) CheckLatest(ctx context.Context, latest *Backup) error {
	err := v.checkLoss(ctx, latest)
	if e, found := errors.AsType[emptiedError](err); found && e.ClusterNow != latest.ClusterID && !e.affects(v, latest) {
		err = nil // only its successor was emptied
	}
	if err != nil {
		return err
	}
	return v.checkRivals(ctx)
}

// CheckNamed returns the Loss that Age reports for the cluster of a backup, if this backup is from after it.
func (l *Listing) CheckNamed(ctx context.Context, b *Backup, now time.Time) error {
	v, newest, err := l.Of(b.ClusterID).viewOfNewest(ctx, 1, now)
	if err != nil || newest == nil {
		return err
	}
	err = v.checkLoss(ctx, newest)
	loss, found := errors.AsType[Loss](err)
	switch {
	case !found:
		return err
	case errors.Is(err, ErrAmbiguous) || !loss.affects(v, b): // the name has selected one of two clusters
		return nil
	}
	return loss
}
