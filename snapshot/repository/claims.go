package repository

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// claimTries limits the manifests in which the claims of a cluster are searched. The newest ones lack them if an
// earlier release has written them.
const claimTries = 8

// Succession reads which clusters of the listing continue which.
func (l *Listing) Succession(ctx context.Context) (timeline.Succession, error) {
	var s timeline.Succession
	var claims []timeline.Claim
	for _, id := range l.Clusters() {
		c, err := l.Of(id).readClaims(ctx)
		if err != nil {
			return nil, err
		}
		s, claims = append(s, c), append(claims, c.Claims...)
	}
	for i := range s {
		c := &s[i]
		mayDisprove := func(claim timeline.Claim) bool {
			return claim.ClusterID == c.ID && slices.ContainsFunc(l.Logs[c.ID], func(o store.Object) bool { return o.Modified.Add(maxSkew).After(claim.Since) })
		}
		if slices.ContainsFunc(claims, mayDisprove) {
			archived, err := l.lastArchived(ctx, c.ID)
			c.Last, c.LogUnread = changelog.Later(c.Last, archived), err != nil
		}
	}
	return s, context.Cause(ctx)
}

// readClaims describes the only cluster of the listing, without its change log.
func (l *Listing) readClaims(ctx context.Context) (timeline.Cluster, error) {
	c := timeline.Cluster{ID: l.Manifests[0].Cluster, First: l.Manifests[0].At}
	for _, o := range slices.Concat(l.Manifests, l.Seen) {
		c.Last = changelog.Later(c.Last, o.plausible(o.At))
	}
	for _, o := range slices.Backward(l.Manifests[max(0, len(l.Manifests)-claimTries):]) {
		if len(c.Claims) > 0 && o.At.Unix() < c.Claims[len(c.Claims)-1].Since.Unix() {
			break
		}
		b, err := l.backup(ctx, o)
		if err != nil {
			return c, err
		}
		if b == nil {
			continue
		}
		c.Last = changelog.Later(c.Last, o.plausible(b.CreatedAt))
		c.ClaimsUnread = c.ClaimsUnread || (b.Schema == 0 && b.Unreadable)
		if claimedAt(b.Continues).After(claimedAt(c.Claims)) { // names do not order the backups of one second
			c.Claims = b.Continues
		}
	}
	c.ClaimsUnread = c.ClaimsUnread && len(c.Claims) == 0
	return c, nil
}

// claimedAt returns the time of the last claim, or zero.
func claimedAt(claims []timeline.Claim) time.Time {
	if len(claims) == 0 {
		return time.Time{}
	}
	return claims[len(claims)-1].Since
}

// plausible returns a time of an object, or its arrival if the clock of its writer was far ahead.
func (o Object) plausible(t time.Time) time.Time {
	if !o.Arrived.IsZero() && InFuture(t, o.Arrived) {
		return o.Arrived
	}
	return t
}

// lastArchived returns when an archiver has last seen a cluster. The times of the objects do not tell: a spool or a copy stores
// old changes later. Like a backup, a change log needs no signature to disprove a claim.
func (l *Listing) lastArchived(ctx context.Context, cluster string) (last time.Time, _ error) {
	repo := WithoutSigning(l.Repo)
	ends, errs := changelog.EndsBeyond(ctx, repo, cluster, l.Logs[cluster], 0)
	for _, m := range ends {
		if mark := m.NewestMark(); mark != nil {
			last = changelog.Later(last, mark.To)
		}
	}
	for _, o := range l.Logs[cluster] {
		if !changelog.IsIdle(o.Key) {
			continue
		}
		raw, err := readListed(ctx, repo, o.Key)
		errs = append(errs, err)
		var idle changelog.Idle
		if json.Unmarshal(raw, &idle) == nil {
			last = changelog.Later(last, idle.Until.To)
		}
	}
	return last, errors.Join(errs...)
}
