package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/follower"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// findTimeout is how long a run that can continue in its spool waits for the repository. etcd may compact meanwhile.
const findTimeout = 20 * time.Second

// resume finds the end of the log. Without a log, a new one begins after a new base.
func (a *archiver) resume(ctx context.Context) error {
	client, now, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	cluster := output.ID(now.Header.GetClusterId())
	spooled, err := a.out.newest(ctx, cluster) // first, because segments move from the spool to the repository
	if err != nil {
		return err
	}
	seen, finding := a.provenStandbyEnd(ctx, client, now.Header.GetRevision()), ctx
	if spooled != nil || seen != nil || a.canKeepEnd(ctx) { // otherwise, a slow repository would never be read
		var cancel context.CancelFunc
		finding, cancel = context.WithTimeout(ctx, findTimeout)
		defer cancel()
	}
	repo := a.Repository
	base, newest, err := findEnd(finding, repo, cluster, now.Header.GetRevision())
	if isUnusable(err) { // one wrong answer must not make a gap
		base, newest, err = findEnd(finding, repo, cluster, now.Header.GetRevision())
	}
	if err != nil && !isUnusable(err) && a.canKeepEnd(ctx) {
		a.warn("%v; continuing the change log in the spool after revision %d", err, a.end.First-1)
		a.writer.Epoch++
		a.absent = true
		return nil
	}
	if err != nil && !isUnusable(err) && seen != nil && (spooled == nil || seen.Last > spooled.Last) {
		a.warn("%v; continuing the change log in the spool after revision %d", err, seen.Last)
		spooled = seen
	}
	if spooled != nil && endsLog(spooled, newest, base) {
		newest, err = spooled, nil // the repository may not be reachable
	}
	damaged := isUnusable(err)
	if err != nil && !damaged {
		return err
	}
	if err := a.checkProtection(ctx, base, newest); err != nil {
		return err
	}
	a.writer = archive.Writer{Host: a.Save.Host, Epoch: 1}
	known := a.end
	a.end, a.unsure, a.fresh, a.baseFirst, a.absent, a.skipped = nil, false, false, baseNeed{}, false, false
	a.state.forget()
	a.checkRecipients(base, newest)
	if newest != nil {
		end := follower.AfterSegment(newest)
		if known != nil && known.Origin == end.Origin { // this run has lost its lock, and knows more than an encrypted log shows
			end.LastContent = known.LastContent
		}
		a.writer.Epoch, a.end = newest.Writer.Epoch+1, &end
	}
	if base != nil {
		a.resumeAtBase(ctx, repo, base, newest)
	}
	if damaged && (a.end == nil || a.unsure || (base != nil && a.end.First <= revisionOf(base))) {
		a.warn("gap in the change log: %v", err)
		a.state.lose()
		a.end = nil
	}
	if a.end == nil {
		return nil
	}
	if known != nil && known.Lineage != a.end.Lineage { // the overdue revisions belong to another log
		a.overdue = 0
	}
	a.state.resume(*a.end, base)
	if a.unsure {
		a.state.forget()
		a.skipped = (a.skipped || base.IsFromArchiver()) && now.Header.GetRevision() > a.end.First
		if a.skipped {
			a.warn("gap in the change log: no segment follows the base at revision %d; archiving continues after a new base", a.end.First-1)
			a.state.lose()
		}
		return nil
	}
	a.checkLatest(base)
	a.note("continuing the change log of cluster %s after revision %d", cluster, a.end.First-1)
	return a.recoverContent(ctx, client, now.Header.GetRevision())
}

// endsLog reports whether the log ends with a spooled segment instead of the stored one. Revisions of two lineages cannot be
// compared, so that of the latest base counts. stored and base can be nil.
func endsLog(spooled, stored *archive.Manifest, base *repository.Manifest) bool {
	if stored != nil && base != nil && (spooled.Lineage == base.Lineage) != (stored.Lineage == base.Lineage) {
		return spooled.Lineage == base.Lineage
	}
	return stored == nil || spooled.Last > stored.Last
}

// canKeepEnd reports whether a run that has lost its lock can continue at its own end without the repository. Another run may have
// archived more since, so an end that the cluster no longer proves is not evidence of a gap.
func (a *archiver) canKeepEnd(ctx context.Context) bool {
	return a.Spool != "" && a.end != nil && !a.unsure && a.watchProvesEnd(ctx)
}

// resumeAtBase moves the end of the log if its last part has a base, but no segment yet. newest can be nil.
func (a *archiver) resumeAtBase(ctx context.Context, repo store.Store, latest *repository.Manifest, newest *archive.Manifest) {
	if newest != nil && newest.Lineage == latest.Lineage && newest.Last >= revisionOf(latest) {
		return
	}
	end := positionAfter(latest)
	if newest == nil || slices.Contains(latest.Apart, newest.Lineage) {
		a.end, a.unsure = &end, true
	}
	idle := archive.ResumableIdle(ctx, repo, latest.ClusterID)
	switch {
	case idle == nil, slices.Contains(latest.Apart, idle.Lineage):
	case idle.Until.Revision > revisionOf(latest): // its segments are lost, or it belongs to newest
	case a.unsure, idle.Until.Revision > newest.Last, idle.Lineage == latest.Lineage && idle.Lineage != newest.Lineage:
		a.end, a.unsure = new(follower.AfterIdle(idle)), false
		if a.end.Origin == end.Origin {
			a.end.RaftOffset = end.RaftOffset
		}
		if newest == nil && a.end.First < end.First && idle.IsPruned(ctx, repo) && !a.watchProvesEnd(ctx) {
			a.end, a.unsure, a.skipped = &end, true, true // the gap begins after the pruned revisions
		}
	}
}

// checkLatest requires a new base if the latest backup, which can be nil, is not a part of the log. The cluster may have been
// rolled back since that backup, and restores would begin with it.
func (a *archiver) checkLatest(latest *repository.Manifest) {
	if latest != nil && latest.Name != a.lastBase && (latest.Lineage != a.end.Lineage || revisionOf(latest) >= a.end.First) {
		required := latest.IsFromArchiver() // pruning doubts an ordinary backup by itself
		a.needBaseFirst(fmt.Sprintf("the change log does not lead to backup %s, which may have another history", latest.Name), required)
	}
}

// needBaseFirst lets the log continue only after a new base. required means that no earlier base can replace the new one.
func (a *archiver) needBaseFirst(reason string, required bool) {
	a.baseFirst = baseNeed{reason, required || a.baseFirst.required}
}

// baseNeed says why a base is needed. The zero value means that no base is needed.
type baseNeed struct {
	reason   string
	required bool // see repository.Writer
}

// checkAbsence looks for a backup that was saved while this run did not watch the cluster. The log must continue even if the
// repository is unreachable.
func (a *archiver) checkAbsence(ctx context.Context) {
	if !a.absent {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if listing, err := repository.ReadListing(ctx, a.Repository, a.end.ClusterID); err == nil {
		a.absent = false
		a.checkLatest(listing.LatestBase(ctx))
	}
}

// recoverContent decrypts the hash of the last transaction in the log. If there is no hash, a new base is due, so later
// restores do not depend on the log before it.
func (a *archiver) recoverContent(ctx context.Context, client Client, revision int64) (err error) {
	if a.end.HasLockSecret() {
		*a.end, err = a.end.WithContent(ctx, client)
	}
	behind := revision - a.end.First + 1
	switch {
	case errors.Is(err, follower.ErrHistory):
		a.repair(err)
	case errors.Is(err, follower.ErrCompacted): // the next step reports the gap
	case err != nil:
		return err
	case behind < 0, behind > a.MaxBacklog: // the next steps save a base
	case a.end.LastContent == "" && (behind > 0 || !a.Once):
		a.needBaseFirst("the last change in the change log cannot be compared with the cluster", true)
	}
	return nil
}

// findEnd returns the latest good backup of a cluster, and the segment with which its log ends in the repository. Both can be
// nil.
func findEnd(ctx context.Context, repo store.Store, cluster string, revision int64) (base *repository.Manifest, newest *archive.Manifest, err error) {
	listing, err := repository.ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, nil, fmt.Errorf("find the end of the change log: %w", err)
	}
	log := archive.Log{Repository: repo, ClusterID: cluster}
	base = listing.LatestBase(ctx)
	if base != nil {
		log.Lineage = base.Lineage
	}
	newest, err = log.NewestIn(ctx, listing.Logs[cluster], revision)
	return base, newest, err
}
