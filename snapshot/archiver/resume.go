package archiver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archiver/plan"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// findTimeout is how long a run that can continue in its spool waits for the repository. etcd may compact meanwhile.
const findTimeout = 20 * time.Second

// storedEnd is what the repository and the spool have at the end of a log. Each field can be nil.
type storedEnd struct {
	latest  *repository.Manifest // the backup
	segment *changelog.Manifest
	idle    *changelog.Idle
	damage  error // why the last segment is unusable
}

// resume finds the end of the log, and makes the run active.
func (a *archiver) resume(ctx context.Context) error {
	client, now, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	cluster, revision := output.ID(now.Header.GetClusterId()), now.Header.GetRevision()
	stored, err := a.readEnd(ctx, client, cluster, revision)
	if err != nil {
		return err
	}
	if stored == nil {
		a.writer.Epoch++
		a.observe(plan.EndKept{})
		return nil
	}
	if err := a.checkProtection(ctx, stored.latest, stored.segment); err != nil {
		return err
	}
	if err := a.checkRecipients(stored.latest, stored.segment); err != nil {
		return err
	}
	a.writer = changelog.Writer{Host: a.Save.Host, Epoch: 1}
	if stored.segment != nil {
		a.writer.Epoch += stored.segment.Writer.Epoch
	}
	found := a.moveTo(ctx, stored, revision)
	switch a.observe(found, logFound{a.end, stored.latest}).Why {
	case plan.DamagedEnd:
		a.warn("gap in the change log: %v", stored.damage)
		a.end = nil
	case plan.NoSegment:
		a.warn("gap in the change log: no segment follows the base at revision %d; archiving continues after a new base", a.end.First-1)
	}
	if a.state().Need.Has(plan.EndsLog) {
		return nil
	}
	a.observeLatest(stored.latest, *a.end)
	a.note("continuing the change log of cluster %s after revision %d", cluster, a.end.First-1)
	return a.recoverContent(ctx, client, revision)
}

// readEnd reads the spool and the repository. It returns nil if the repository is away, and this run can keep its own end.
func (a *archiver) readEnd(ctx context.Context, client Client, cluster string, revision int64) (*storedEnd, error) {
	spooled, err := a.out.newest(ctx, cluster) // first, because segments move from the spool to the repository
	if err != nil {
		return nil, err
	}
	seen, finding := a.provenStandbyEnd(ctx, client, revision), ctx
	if spooled != nil || seen != nil || a.canKeepEnd(ctx) { // otherwise, a slow repository would never be read
		var cancel context.CancelFunc
		finding, cancel = context.WithTimeout(ctx, findTimeout)
		defer cancel()
	}
	latest, newest, err := findEnd(finding, a.Repository, cluster, revision)
	if isUnusable(err) { // one wrong answer must not make a gap
		latest, newest, err = findEnd(finding, a.Repository, cluster, revision)
	}
	isAway := err != nil && !isUnusable(err)
	if isAway && a.canKeepEnd(ctx) {
		a.warn("%v; continuing the change log in the spool after revision %d", err, a.end.First-1)
		return nil, nil
	}
	if isAway && seen != nil && (spooled == nil || seen.Last > spooled.Last) {
		a.warn("%v; continuing the change log in the spool after revision %d", err, seen.Last)
		spooled = seen
	}
	stored := &storedEnd{latest: latest, segment: newest, damage: err}
	switch {
	case timeline.EndsInSpool(factsOf(latest), tipOf(newest), tipOf(spooled)):
		stored.segment, stored.damage = spooled, nil
	case isAway:
		return nil, err
	}
	if latest != nil { // without a backup, an Idle continues nothing
		stored.idle = changelog.ResumableIdle(finding, a.Repository, cluster)
	}
	return stored, nil
}

// canKeepEnd reports whether a run that has lost its lock can continue at its own end without the repository. Another run may have
// archived more since, so an end that the cluster no longer proves is not evidence of a gap.
func (a *archiver) canKeepEnd(ctx context.Context) bool {
	return a.Spool != "" && !a.state().Need.Has(plan.EndsLog) && a.watchProvesEnd(ctx)
}

// moveTo moves the cursor to the end that the timeline selects, and describes this end. revision is that of the cluster.
func (a *archiver) moveTo(ctx context.Context, stored *storedEnd, revision int64) plan.EndFound {
	found, known := plan.EndFound{Damaged: stored.damage != nil}, a.end
	var afterBase watch.Position
	if stored.latest != nil {
		afterBase, found.WasArchived = positionAfter(stored.latest), stored.latest.IsFromArchiver()
	}
	found.At = timeline.JointOf(factsOf(stored.latest), tipOf(stored.segment), tipOfIdle(stored.idle))
	switch found.At {
	case timeline.Nowhere:
		a.end = nil
		return found
	case timeline.AfterBase:
		a.end = &afterBase
	case timeline.AfterSegment:
		a.end = new(watch.AfterSegment(stored.segment))
		if known != nil && known.Origin == a.end.Origin { // this run has lost its lock, and knows more than an encrypted log shows
			a.end.LastContent = known.LastContent
		}
	case timeline.AfterIdle:
		a.end = new(watch.AfterIdle(stored.idle))
		if a.end.Origin == afterBase.Origin {
			a.end.RaftOffset = afterBase.RaftOffset
		}
		if stored.segment == nil && a.end.First < afterBase.First && stored.idle.IsPruned(ctx, a.Repository) && !a.watchProvesEnd(ctx) {
			a.end = &afterBase // the gap begins after the pruned revisions
			found.At, found.WasArchived = timeline.AfterBase, true
		}
	}
	if known != nil && known.Lineage != a.end.Lineage { // the overdue revisions belong to another log
		a.overdue = 0
	}
	found.Behind, found.BeforeBase = a.behind(revision), a.end.First < afterBase.First
	return found
}

func factsOf(m *repository.Manifest) *timeline.Backup {
	if m == nil {
		return nil
	}
	return (&repository.Backup{Manifest: *m}).Facts()
}

func tipOf(m *changelog.Manifest) *timeline.Tip {
	if m == nil {
		return nil
	}
	return &timeline.Tip{Lineage: m.Lineage, Revision: m.Last}
}

func tipOfIdle(i *changelog.Idle) *timeline.Tip {
	if i == nil {
		return nil
	}
	return &timeline.Tip{Lineage: i.Lineage, Revision: i.Until.Revision}
}

// observeLatest sends the latest backup, which can be nil, with the end of the log.
func (a *archiver) observeLatest(latest *repository.Manifest, end watch.Position) {
	a.observe(plan.LatestRead{Backup: factsOf(latest), End: timeline.Tip{Lineage: end.Lineage, Revision: end.First - 1}})
}

// readLatest looks for a backup that was saved while this run did not watch the cluster. The log must continue even if the
// repository is unreachable.
func (a *archiver) readLatest(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if listing, err := repository.ReadListing(ctx, a.Repository, a.end.ClusterID); err == nil {
		a.observeLatest(listing.LatestBase(ctx), *a.end)
	}
}

// recoverContent decrypts the hash of the last transaction in the log.
func (a *archiver) recoverContent(ctx context.Context, client Client, revision int64) (err error) {
	if a.end.HasLockSecret() {
		*a.end, err = a.end.WithContent(ctx, client)
	}
	switch {
	case errors.Is(err, watch.ErrHistory):
		a.endLogAt(err)
	case errors.Is(err, watch.ErrCompacted): // the next step reports the gap
	case err != nil:
		return err
	case a.end.LastContent == "":
		a.observe(plan.HashMissing{Behind: a.behind(revision)})
	}
	return nil
}

// findEnd returns the latest good backup of a cluster, and the segment with which its log ends in the repository. Both can be
// nil.
func findEnd(ctx context.Context, repo store.Store, cluster string, revision int64) (base *repository.Manifest, newest *changelog.Manifest, err error) {
	listing, err := repository.ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, nil, fmt.Errorf("find the end of the change log: %w", err)
	}
	log := changelog.Log{Repository: repo, ClusterID: cluster}
	base = listing.LatestBase(ctx)
	if base != nil {
		log.Lineage = base.Lineage
	}
	newest, err = log.NewestIn(ctx, listing.Logs[cluster], revision)
	return base, newest, err
}
