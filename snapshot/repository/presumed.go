package repository

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// This file finds the clusters that have had one place, because an alert about lost keys must outlast a new cluster ID.

// presumedSuccession has the first and the newest backups of each cluster of a repository, and what they say about its succession.
type presumedSuccession struct {
	timeline.PresumedSuccession
	views map[string]*View // by cluster
}

// LoadSuccession gives the timeline of the view its timeline.SuccessionFacts. endpoints are further addresses of its cluster.
func (v *View) LoadSuccession(ctx context.Context, endpoints ...string) error {
	return loadSuccessions(ctx, map[string]*View{v.cluster: v}, map[string][]string{v.cluster: endpoints})
}

// LoadSuccessions is View.LoadSuccession for all clusters.
func (c *Contents) LoadSuccessions(ctx context.Context) error {
	return loadSuccessions(ctx, c.views, nil)
}

// loadSuccessions is LoadSuccession for some views of one listing. Both maps have clusters as their keys.
func loadSuccessions(ctx context.Context, views map[string]*View, endpoints map[string][]string) error {
	p := &presumedSuccession{views: map[string]*View{}}
	var l *Listing
	for cluster, v := range views {
		p.views[cluster], l = v, v.listing
	}
	if l == nil {
		return nil
	}
	whole, err := l.wholeRepository(ctx)
	if errors.Is(err, store.ErrDenied) { // the credentials may be limited to the folder of one cluster
		return nil
	}
	if err != nil {
		return err
	}
	for _, cluster := range whole.Clusters() {
		if p.views[cluster] == nil {
			p.views[cluster] = whole.View(cluster, nil)
		}
	}
	if len(p.views) < 2 {
		return nil
	}
	if err := p.read(ctx, whole, endpoints); err != nil {
		return err
	}
	for _, v := range views {
		if err := p.loadSuccessionOf(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

// wholeRepository returns the listing of all clusters.
func (l *Listing) wholeRepository(ctx context.Context) (*Listing, error) {
	if l.whole != nil {
		return l.whole, nil
	}
	return ReadListing(ctx, l.Repo, "")
}

// read finds the succession. A view may have a backup that is being saved, so its backups complete the Succession of the listing.
func (p *presumedSuccession) read(ctx context.Context, whole *Listing, endpoints map[string][]string) error {
	stored, err := whole.Succession(ctx)
	if err != nil {
		return err
	}
	for _, cluster := range slices.Sorted(maps.Keys(p.views)) {
		v := p.views[cluster]
		if err := v.Load(ctx, v.needEnds); err != nil {
			return err
		}
		c := timeline.Cluster{ID: cluster}
		if i := slices.IndexFunc(stored, func(c timeline.Cluster) bool { return c.ID == cluster }); i >= 0 {
			c = stored[i]
		}
		if len(v.all) > 0 {
			c.First = v.all[0].CreatedAt
		}
		for _, b := range v.all {
			if claimedAt(b.Continues).After(claimedAt(c.Claims)) {
				c.Claims = b.Continues
			}
			if b.CreatedAt.After(c.Last) && !slices.Contains(v.listed, b.Name) { // it makes the claims on this cluster void
				c.Last = b.CreatedAt
			}
		}
		p.Succession = append(p.Succession, c)
	}
	p.Follows = make(map[string][]string)
	for cluster, v := range p.views {
		p.Follows[cluster] = p.followedBy(v, endpoints[cluster])
	}
	return nil
}

// needEnds asks for the first backup, and for enough of the newest ones to have one of each member that saves.
func (v *View) needEnds() timeline.Need {
	first, newest := v.listed[:min(1, len(v.listed))], v.listed[max(0, len(v.listed)-Readers):]
	return timeline.Need{Backups: v.Timeline.Unread(slices.Concat(first, newest)...)}
}

// newestRead returns the newest backups that were read.
func (v *View) newestRead() []*Backup { return v.all[max(0, len(v.all)-Readers):] }

// followedBy returns the clusters that had the address of one. If a writer has decided this, its word counts: it knew all members.
func (p *presumedSuccession) followedBy(v *View, endpoints []string) (clusters []string) {
	if judged := v.Timeline.Current().LastJudgement(); judged != nil {
		return judged.Compared
	}
	for cluster, other := range p.views {
		hadAddress := func(old *Backup) bool {
			return slices.ContainsFunc(v.newestRead(), func(b *Backup) bool { return b.hasAddressOf(old, endpoints) })
		}
		if other != v && slices.ContainsFunc(other.newestRead(), hadAddress) {
			clusters = append(clusters, cluster)
		}
	}
	return clusters
}

// hasAddressOf is like MaySucceed, but equal contexts only suffice on one host, because snapshot init gives all clusters the same one.
// Earlier releases went by the address alone, and their backups, which have no sketch, are judged in that way.
func (b *Backup) hasAddressOf(old *Backup, endpoints []string) bool {
	w := b.Writer
	hasSameJob := w.Context != "" && w.Host != "" && w.Context == old.Writer.Context && w.Host == old.Writer.Host
	if hasSameJob && b.Facts().HasSketch() && old.Facts().HasSketch() {
		return true
	}
	withoutContext := b.Manifest
	withoutContext.Writer.Context = ""
	return old.Endpoint != "" && b.MaySucceed(&old.Manifest, endpoints) && withoutContext.MaySucceed(&old.Manifest, endpoints)
}

// loadSuccessionOf reads what decides whether the succession of a view is emptied.
// That it is emptied is only said after all backups were read.
func (p *presumedSuccession) loadSuccessionOf(ctx context.Context, v *View) error {
	succession := p.Of(v.cluster)
	for _, cluster := range succession {
		if err := p.views[cluster].loadOwnWipe(ctx); err != nil {
			return err
		}
	}
	p.link(v, succession)
	if len(succession) == 1 || v.Timeline.Current().Wipe() == nil {
		return nil
	}
	for _, cluster := range succession {
		if err := p.views[cluster].LoadAll(ctx); err != nil {
			return err
		}
	}
	p.link(v, succession)
	return nil
}

func (v *View) loadOwnWipe(ctx context.Context) error {
	return v.Load(ctx, func() timeline.Need { return v.Timeline.Current().NeedForWipe() })
}

// link gives a view the present timelines of its succession.
func (p *presumedSuccession) link(v *View, succession []string) {
	v.succession = timeline.SuccessionFacts{}
	side := &v.succession.Earlier
	for _, cluster := range succession {
		if cluster == v.cluster {
			side = &v.succession.Later
		} else if h := p.views[cluster].Timeline.Current(); h != nil {
			*side = append(*side, h)
		}
	}
	for cluster, other := range p.views {
		if !slices.Contains(succession, cluster) {
			v.succession.Others = append(v.succession.Others, cluster)
		}
		v.succession.InDoubt = v.succession.InDoubt || slices.ContainsFunc(other.all, (*Backup).mayBecomeReadable)
	}
	v.interpret()
}

// mayBecomeReadable reports whether a failure hides the backup. Those of another user and archived ones stay unreadable.
func (b *Backup) mayBecomeReadable() bool {
	return b.Unreadable && !b.Archived() && !errors.Is(b.cause, store.ErrDenied)
}
