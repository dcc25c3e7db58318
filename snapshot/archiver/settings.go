package archiver

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
)

// ErrOutdated means that a run has ended because of Options.IsOutdated. The next run reads its last changes from the cluster.
var ErrOutdated = errors.New("the settings of the repository have changed")

// checkSettings ends the run if its options are outdated.
func (a *archiver) checkSettings() error {
	if a.IsOutdated == nil || !a.IsOutdated() {
		return nil
	}
	a.endRun(ErrOutdated)
	return ErrOutdated
}

// keepCheckingSettings also ends a run that stores nothing, such as a standby.
func (a *archiver) keepCheckingSettings(ctx context.Context) {
	for sleep.For(ctx, time.Second) == nil {
		if a.checkSettings() != nil {
			return
		}
	}
}

// admitSegment refuses a segment that was written with outdated options, unless it may be the only copy of its changes.
func (a *archiver) admitSegment(ctx context.Context, client Client, m *changelog.Manifest) error {
	outdated := a.checkSettings()
	if outdated == nil {
		return nil
	}
	if a.IsMoved != nil && a.IsMoved() {
		a.note("storing %s with the previous settings, because the new endpoints may belong to another cluster", changelog.Revisions(m.First, m.Last))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := client.Get(ctx, probeKey, clientv3.WithCountOnly(), clientv3.WithRev(m.First-1))
	if err == nil {
		return outdated
	}
	a.warn("storing %s with the previous settings, because the cluster cannot send these changes again: %v", changelog.Revisions(m.First, m.Last), err)
	return nil
}

// markEndAtBase lets the next run continue a log that has no segment yet, if this one ends with outdated options.
func (a *archiver) markEndAtBase(ctx context.Context) {
	if !errors.Is(context.Cause(ctx), ErrOutdated) || a.end == nil || a.end.Previous != "" {
		return
	}
	a.setEnd(a.newFollower(nil), *a.end) // the watch has found the last transaction of the base
	s := *a.state()
	if s.base == nil || s.base.EarliestRevision() != s.archived() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout)
	defer cancel()
	stored := changelog.ResumableIdle(ctx, a.Repository, s.end.ClusterID)
	if stored != nil && stored.Lineage == s.end.Lineage && stored.Until.Revision == s.archived() {
		return
	}
	took := time.Duration(s.base.TookSeconds * float64(time.Second))
	s.live = changelog.Mark{Revision: s.archived(), From: s.base.CreatedAt, To: s.base.CreatedAt.Add(took)}
	s.since = s.live
	_ = a.putIdle(ctx, s.idle()) // without it, the next run reports the gap
}
