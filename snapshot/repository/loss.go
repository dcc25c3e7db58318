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

// Errors of the check for lost data.
var (
	// ErrLoss matches every Loss.
	ErrLoss = errors.New("the cluster has lost data")
	// ErrEmptied means that the newest state is an empty database, although an earlier history has data.
	ErrEmptied = errors.New("the newest state is empty or nearly empty")
	// ErrUnchecked means that the store has failed to answer for something that may show a loss.
	ErrUnchecked = errors.New("cannot check whether the cluster has lost data")
)

// Loss says that the newest state of a cluster lacks data that an earlier backup has: the cluster was set back, or emptied.
type Loss interface {
	error
	// Advice says how to get the data back, and how to accept its loss. location ends with a slash.
	Advice(location string) string
	// Before returns the last state with the data, or nil if the repository no longer has one.
	Before() *State
	// IsRollback reports whether the cluster lacks the writes of an earlier history.
	IsRollback() bool
}

// State names a state of a cluster that can be restored.
type State struct {
	Cluster, Name string // of a backup
	Created       time.Time
	Revision      int64 // up to which the change log continues the backup, or 0
	// MayBeContinued means that a change log may have further writes from before the loss, up to an unknown revision.
	MayBeContinued bool
	// Fuller is the name of an earlier backup of the cluster with more keys, if their deletion may have begun after that one.
	Fuller string
}

// CheckLoss returns a Loss if Age fails for lost data, and another error if it could not look. If the repository has backups of
// several clusters, cluster is required.
func CheckLoss(ctx context.Context, repo store.Store, cluster string, now time.Time) error {
	l, err := readIndexed(ctx, repo, cluster)
	if err != nil {
		return err
	}
	v, newest, err := l.viewOfNewest(ctx, 1, now)
	if err == nil && newest != nil {
		err = v.checkLoss(ctx, newest)
	}
	if err != nil {
		return err
	}
	return v.checkAnswered(newest)
}

// checkAnswered returns ErrUnchecked if a backup that may show a loss could not be read this time. newest can be nil.
func (v *View) checkAnswered(newest *Backup) error {
	for _, b := range v.all {
		if b.mayBecomeReadable() && v.historyOf(newest).MayHideLoss(v.Facts(b)) {
			return fmt.Errorf("%w: cannot read backup %s: %s", ErrUnchecked, ShortID(b.Name), b.unreadBecause())
		}
	}
	if v.succession.InDoubt && v.NeedsSuccession() {
		return fmt.Errorf("%w: cannot read a backup that shows which cluster it replaces", ErrUnchecked)
	}
	return nil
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

// findLoss decides for all commands whether the history of a backup of the view lacks data. It returns nil if it does not, and
// then has read few backups.
func (v *View) findLoss(ctx context.Context, b *Backup) (*lossError, error) {
	err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForRollback(!b.Quorum) })
	if err != nil {
		return nil, err
	}
	err = v.LoadWipe(ctx, b)
	h := v.historyOf(b)
	e := &lossError{rollback: h.Rollback(!b.Quorum), wipes: h.Wipes(), isEncrypted: v.all[len(v.all)-1].Encrypted()}
	if e.rollback == nil && (err != nil || len(e.wipes) == 0) {
		return nil, err
	}
	e.accept = e.acceptedBy(h)
	e.before = v.stateBefore(ctx, e)
	e.cluster = cmp.Or(e.clusterNow(), v.cluster)
	e.isElsewhere = e.before != nil && e.before.Cluster != e.cluster
	return e, nil
}

// LossIn returns the Loss that a running cluster shows since its newest backup, or nil. See timeline.Backup.WipeIn.
func (v *View) LossIn(newest *Backup, live *Fingerprint, older int64) Loss {
	found := v.Facts(newest).WipeIn(live.keys(), older)
	if found == nil {
		return nil
	}
	return &lossError{
		wipes: timeline.Wipes{found}, cluster: newest.ClusterID, before: v.listing.stateOf(found.Last),
		accept: []string{ShortID(newest.Name)}, isEncrypted: newest.Encrypted(),
	}
}

// stateBefore returns the newest state with the data of the first loss, or nil.
func (v *View) stateBefore(ctx context.Context, e *lossError) *State {
	first := e.namedWipe()
	if first != nil {
		if first.Last == nil {
			return nil
		}
		last := v.listing.stateOf(first.Last)
		if first.BeforeFall != nil {
			last.Fuller = first.Fuller
		}
		return cmp.Or(v.stateOfClaimant(ctx, first.Last, first), last)
	}
	base := e.rollback.Earlier.Base
	later := v.stateOfClaimant(ctx, e.rollback.Earlier.Latest, nil)
	if later != nil {
		return later
	}
	before := &State{Cluster: base.Cluster, Name: base.Name, Created: base.Created}
	revision := v.restorableFrom(ctx, base)
	if revision > base.Latest {
		before.Revision = revision
	}
	return before
}

func (l *Listing) stateOf(b *timeline.Backup) *State {
	return &State{Cluster: b.Cluster, Name: b.Name, Created: b.Created, MayBeContinued: len(l.Logs[b.Cluster]) > 0}
}

// stateOfClaimant returns the last state with the data of a cluster that has continued this one after a backup, or nil. A restored
// cluster gets its first ID back if it starts empty with its first settings, or on its old data directory. In doubt, the backup is
// the best that is known. lost is nil for a rollback.
func (v *View) stateOfClaimant(ctx context.Context, after *timeline.Backup, lost *timeline.Wipe) *State {
	whole, err := v.listing.wholeRepository(ctx)
	if err != nil || len(whole.Clusters()) < 2 {
		return nil
	}
	succession, _ := whole.Succession(ctx)
	claimant := whole.View(succession.LastClaimant(v.cluster), nil)
	if claimant.cluster == "" || claimant.LoadAll(ctx) != nil {
		return nil
	}
	if lost != nil && !lost.IsRestoredIn(claimant.Timeline.Current(), succession) {
		return nil
	}
	last := claimant.Timeline.Latest(false)
	wipe := claimant.Timeline.Current().Wipe()
	if wipe != nil {
		last = wipe.Last
	}
	if last == nil || !last.Order.After(after.Order) {
		return nil
	}
	return whole.stateOf(last)
}

// NeedsSuccession reports whether LoadSuccession can change the answer to whether a cluster that is in use was emptied.
func (v *View) NeedsSuccession() bool {
	h := v.Timeline.Current()
	latest := v.Backup(h.Latest(false))
	return latest != nil && h.NeedsSuccession(latest.Continues)
}

// LoadWipe reads what decides whether the history of a backup of the view is emptied. endpoints are as for LoadSuccession.
func (v *View) LoadWipe(ctx context.Context, b *Backup, endpoints ...string) error {
	err := v.Load(ctx, func() timeline.Need { return v.historyOf(b).NeedForWipe() })
	if err != nil || !v.NeedsSuccession() {
		return err
	}
	return v.LoadSuccession(ctx, endpoints...)
}

// checkLoss returns the Loss in the history of a backup of the view, if there is one. If a second cluster with the same ID can
// explain it, the error also has a *RivalsError.
func (v *View) checkLoss(ctx context.Context, b *Backup) error {
	lost, err := v.findLoss(ctx, b)
	if lost == nil {
		return err
	}
	rivals, _ := v.findRivals(ctx) // in doubt, the loss stands alone
	if rivals != nil {
		return rivals.advise(fmt.Errorf("%w; %w", lost, rivals))
	}
	return lost
}

// Losses returns the Loss of each cluster that has one. A cluster whose place another one has taken has none, see LoadSuccessions.
// A search that fails finds none, because the caller reports the backups that cannot be read.
func (c *Contents) Losses(ctx context.Context) (all []Loss) {
	for _, cluster := range Clusters(c.Backups) {
		v := c.view(cluster)
		latest := v.Backup(v.Timeline.Current().Latest(false))
		if latest == nil || v.Timeline.Current().IsReplaced() {
			continue
		}
		lost, _ := v.findLoss(ctx, latest)
		if lost != nil {
			all = append(all, lost)
		}
	}
	return all
}

// CheckLatest returns a Loss if the latest backup of the view is from after one, and a *RivalsError if latest is ambiguous.
func (v *View) CheckLatest(ctx context.Context, latest *Backup) error {
	err := v.checkLoss(ctx, latest)
	e, found := errors.AsType[*lossError](err)
	if found && e.rollback == nil && e.clusterNow() != latest.ClusterID && !e.affects(latest) {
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
	loss, found := errors.AsType[*lossError](err)
	switch {
	case !found:
		return err
	case errors.Is(err, ErrAmbiguous) || !loss.affects(b): // the name has selected one of two clusters
		return nil
	}
	return loss
}
