package archiver

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// endLogAt reports whether a failure has ended the log, and tells the user if so.
func (a *archiver) endLogAt(err error) bool {
	switch {
	case a.end == nil:
		return false
	case errors.Is(err, watch.ErrHistory):
		a.warn("%v; the change log of lineage %s ends at %s, and a new one begins with a new base", err, a.end.Lineage, changelog.Dated(a.end.First-1, a.end.LastMark))
		a.observe(plan.Found{Reason: plan.OtherHistory}, lineageLeft(a.end.Lineage))
		a.end = nil
	case errors.Is(err, watch.ErrCompacted):
		a.reportCompacted(err)
		a.needBase(plan.Compacted)
	default:
		return false
	}
	return true
}

func (a *archiver) reportCompacted(err error) {
	compacted, ok := errors.AsType[*watch.CompactedError](err)
	if !ok || compacted.Revision < a.end.First {
		a.warn("cannot prove that the cluster continues the change log, because it has compacted revision %d; a new part begins", a.end.First-1)
		return
	}
	a.warn("gap in the change log: the cluster has compacted changes before they were archived; archiving stopped at %s, and continues after a new base",
		changelog.Dated(a.end.First-1, a.end.LastMark))
}

// reportSkipped reports the changes between the end of the log and a new base that cannot be restored.
func (a *archiver) reportSkipped(base *repository.Manifest) {
	if gap := changelog.GapBefore(base.Facts(), a.end.First); gap.First <= gap.Last && !slices.Contains(base.Apart, a.end.Lineage) {
		a.warn("%s", gap)
	}
}

// reportRejoinedLog reports the gap before a base that belongs to an older log than the one with which the repository ended.
func (a *archiver) reportRejoinedLog(ctx context.Context, base *repository.Manifest) {
	_, newest, err := findEnd(ctx, a.Repository, base.ClusterID, base.EarliestRevision())
	if err != nil || newest == nil || newest.Lineage != base.Lineage {
		return
	}
	if gap := changelog.GapBefore(base.Facts(), newest.Last+1); gap.First <= gap.Last {
		a.warn("gap in the change log: %s", gap)
		a.observe(plan.GapPassed{})
	}
}
