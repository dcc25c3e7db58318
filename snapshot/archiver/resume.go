package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/follower"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// resume finds the end of the log. Without a log, it continues after the latest backup.
func (a *archiver) resume(ctx context.Context) error {
	client, now, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	cluster := output.ID(now.Header.GetClusterId())
	base, newest, err := a.findEnd(ctx, cluster, now.Header.GetRevision())
	damaged := isUnusable(err)
	if err != nil && !damaged {
		return err
	}
	a.writer = archive.Writer{Host: a.Save.Host, Epoch: 1}
	known := a.end
	a.end, a.unsure, a.fresh = nil, false, false
	a.state.forget()
	if newest != nil {
		end := follower.AfterSegment(newest)
		if known != nil && known.Origin == end.Origin { // this run has lost its lock, and knows more than an encrypted log shows
			end.LastContent = known.LastContent
		}
		a.writer.Epoch, a.end = newest.Writer.Epoch+1, &end
	}
	if base != nil && (newest == nil || base.Lineage != newest.Lineage) {
		end := positionAfter(base).WithIdle(ctx, a.Repository)
		if newest == nil || end.LastTransaction != "" || slices.Contains(base.Apart, newest.Lineage) {
			a.end, a.unsure = &end, end.LastTransaction == ""
		}
	}
	if damaged && (a.end == nil || a.unsure) {
		a.warn("gap in the log: %v", err)
		a.state.addGap()
		a.end = nil
	}
	if a.end == nil {
		return nil
	}
	a.state.resume(*a.end, base)
	a.note("continuing the log of cluster %s after revision %d", cluster, a.end.First-1)
	return a.recoverContent(ctx, client, now.Header.GetRevision())
}

// recoverContent decrypts the hash of the last transaction in the log. If there is no hash, a new base is due, so later
// restores do not depend on the log before it.
func (a *archiver) recoverContent(ctx context.Context, client Client, revision int64) (err error) {
	// With any other key, a forged manifest could test a guess of its value.
	if e := a.end.Proof.EncryptedContent; e != nil && strings.HasPrefix(e.Key, LockKey+"/") {
		*a.end, err = a.end.WithContent(ctx, client)
	}
	behind := revision - a.end.First + 1
	switch {
	case errors.Is(err, follower.ErrHistory):
		a.repair(err)
	case errors.Is(err, follower.ErrCompacted): // the next step reports the gap
	case err != nil:
		return err
	case a.unsure, behind < 0, behind > a.MaxBacklog: // the next steps save a base
	case a.end.LastContent == "" && (behind > 0 || !a.Once):
		a.state.renew("the last change in the log cannot be compared with the cluster")
	}
	return nil
}

// findEnd returns the latest good backup of a cluster, and the segment with which its log ends, in the spool or in the
// repository. Both can be nil. It sends 3 requests: one for a listing, and one for each manifest.
func (a *archiver) findEnd(ctx context.Context, cluster string, revision int64) (base *repository.Manifest, newest *archive.Manifest, err error) {
	spooled, err := a.out.newest(ctx, cluster) // first, because segments move from the spool to the repository
	if err != nil {
		return nil, nil, err
	}
	listing, err := repository.ReadListing(ctx, a.Repository, cluster)
	if err != nil {
		err = fmt.Errorf("find the end of the log: %w", err)
	} else {
		log := archive.Log{Repository: a.Repository, ClusterID: cluster}
		if base = listing.LatestBase(ctx); base != nil {
			log.Lineage = base.Lineage
		}
		newest, err = log.NewestIn(ctx, listing.Logs[cluster], revision)
	}
	if spooled != nil && (newest == nil || spooled.Last > newest.Last) {
		return base, spooled, nil // the repository may not be reachable
	}
	return base, newest, err
}
