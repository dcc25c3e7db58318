package setup

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// NewestOfHost looks for a backup from a machine among the newest backups of a repository. It can return nil.
func NewestOfHost(ctx context.Context, listing *repository.Listing, host string) (own *repository.Backup) {
	const batch, most = 8, 100
	isOwn := func(b *repository.Backup) bool { return b.Writer.Host == host }
	newest, _ := listing.Newest(ctx, batch, func(read []*repository.Backup) bool { // after an error, none is known
		return len(read) >= most || slices.ContainsFunc(read, isOwn)
	})
	for _, b := range newest {
		if isOwn(b) && (own == nil || b.CreatedAt.After(own.CreatedAt)) {
			own = b
		}
	}
	return own
}

// Earlier is what a machine has saved before a setup.
type Earlier struct {
	// Reusable is its newest backup if that still proves unchanged settings, and else nil.
	Reusable *repository.Manifest
	// HasSaved means that a new backup must not count for the retention rules, so that repetitions displace none.
	HasSaved bool
}

// Earlier returns what a machine has saved of a cluster.
func (p *Plan) Earlier(ctx context.Context, cluster, host string) Earlier {
	own := NewestOfHost(ctx, p.listing.Of(cluster), host)
	e := Earlier{HasSaved: own != nil || (p.WasSetUp && p.CannotRead)}
	if own != nil && own.Good() && own.Encrypted() && !p.CannotRead {
		e.Reusable = &own.Manifest
	}
	return e
}

// Finish notes that the repository has a backup of a cluster with these settings, and reports whether this machine can verify it.
func (p *Plan) Finish(ctx context.Context, cluster string) (canVerify bool) {
	p.releaseClaim(ctx)
	p.warnOfMixedKeys(ctx, cluster)
	if p.CannotRead {
		p.AddUnproven("that the backup can be read and restored, because these credentials may not read it")
	}
	return !p.CannotRead && p.Key != ""
}

// warnOfMixedKeys looks at the repository after the first backup. An earlier release may have left a key on each node.
func (p *Plan) warnOfMixedKeys(ctx context.Context, cluster string) {
	listing, err := repository.ReadListing(ctx, p.store, cluster)
	if err != nil { // these credentials may not list, and Unproven says so
		return
	}
	newest, _ := listing.Newest(ctx, repository.FirstBatch, func([]*repository.Backup) bool { return true }) // an unreadable backup shows no key
	for _, warning := range repository.KeyWarnings(newest) {
		p.remarks.Warn("%s", warning)
	}
}
