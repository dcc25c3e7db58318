package repository

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// WithPrevious returns a backup of a cluster, and the good one before it. Both are nil if either is missing, or cannot be read.
func WithPrevious(ctx context.Context, repo store.Store, cluster, name string) (own, before *Backup) {
	l, err := ReadListing(ctx, repo, cluster)
	if err != nil {
		return nil, nil
	}
	end := 1 + slices.IndexFunc(l.Manifests, func(o Object) bool { return o.Base == name })
	for end < len(l.Manifests) && end > 0 && l.Manifests[end].At.Equal(l.Manifests[end-1].At) { // a name has only the second
		end++
	}
	read, err := l.ReadEach(ctx, l.Manifests[max(0, end-Readers):end])
	SortByAge(read)
	i := slices.IndexFunc(read, func(b *Backup) bool { return b.Name == name })
	if err != nil || i < 0 {
		return nil, nil
	}
	before, err = NewestGood(read[:i], false)
	if err != nil {
		return nil, nil
	}
	return read[i], before
}
