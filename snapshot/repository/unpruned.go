package repository

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

// Unpruned describes the clusters whose address a later one has taken without continuing them. No job prunes their backups.
type Unpruned struct {
	Clusters []string // the oldest first
	Backups  int
	Bytes    int64 // with their files and logs
}

// Unpruned returns the clusters that one of the listed ones has replaced in this way. A search that fails finds none.
func (c *Contents) Unpruned(ctx context.Context) (u Unpruned) {
	views := slices.Collect(maps.Values(c.views))
	if len(views) == 0 {
		return u
	}
	whole, err := views[0].listing.wholeRepository(ctx)
	if err != nil {
		return u
	}
	several, found := errors.AsType[*AmbiguousError](whole.oneCluster(ctx))
	if !found {
		return u
	}
	for _, old := range several.backups {
		hasReplaced := func(b *Backup) bool {
			isOther := b.ClusterID != old.ClusterID // the names of two backups of one second can be in either order
			return isOther && c.views[b.ClusterID] != nil && several.beganAfter(b.ClusterID, old) && b.hasAddressOf(old, nil)
		}
		if several.Succession.Successor(old.ClusterID) != "" || !slices.ContainsFunc(several.backups, hasReplaced) {
			continue
		}
		u.Clusters = append(u.Clusters, old.ClusterID)
		u.Backups += len(whole.Of(old.ClusterID).Manifests)
		for _, o := range whole.objects {
			if strings.HasPrefix(o.Key, old.ClusterID+"/") {
				u.Bytes += o.Size
			}
		}
	}
	return u
}
