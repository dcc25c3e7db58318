package archive

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/store"
)

// NewestIn returns the segment with which the log in a listing ends, or nil if there is no log. revision is that of the cluster.
// It prefers the lineage of l, because the times in a copy do not show which one is the newest.
func (l *Log) NewestIn(ctx context.Context, objects []store.Object, revision int64) (*Manifest, error) {
	all, tag := manifestsIn(objects), tagOf(l.Lineage)
	if own := slices.DeleteFunc(slices.Clone(all), func(o store.Object) bool { return parseName(path.Base(o.Key)).tag != tag }); len(own) > 0 {
		all = own
	}
	if len(all) == 0 {
		return nil, nil
	}
	// A writer that was paused may have stored an old segment after a newer one of another writer.
	last := all[len(all)-1].Key
	further := slices.MaxFunc(all, func(a, b store.Object) int { return cmp.Compare(reach(a.Key, revision), reach(b.Key, revision)) })
	if reach(further.Key, revision) <= LastIn(last) {
		return l.segment(ctx, last)
	}
	other, _ := l.segment(ctx, further.Key) // without it, the newest one is good enough
	if other != nil && other.Lineage == l.Lineage {
		return other, nil
	}
	newest, err := l.segment(ctx, last)
	if err == nil && other != nil && other.Lineage == newest.Lineage {
		return other, nil
	}
	return newest, err
}

// segment reads the manifest of a segment.
func (l *Log) segment(ctx context.Context, key string) (*Manifest, error) {
	s := parseName(path.Base(key))
	s.folder = Folder(l.ClusterID)
	all, err := l.readSpan(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("find the end of the change log: %w", err)
	}
	return all[0], nil
}

// manifestsIn returns the manifests in a listing, the one that was stored last at the end.
func manifestsIn(objects []store.Object) []store.Object {
	all := slices.DeleteFunc(slices.Clone(objects), func(o store.Object) bool { return LastIn(o.Key) == 0 })
	slices.SortStableFunc(all, func(a, b store.Object) int {
		return cmp.Or(a.Modified.Compare(b.Modified), cmp.Compare(a.Key, b.Key))
	})
	return all
}

// NewestManifest returns the key of the manifest of the segment that was stored last, or "".
func NewestManifest(objects []store.Object) string {
	if all := manifestsIn(objects); len(all) > 0 {
		return all[len(all)-1].Key
	}
	return ""
}

// reach returns the last revision of a segment, or 0 if the cluster has not reached it.
func reach(key string, revision int64) int64 {
	if last := LastIn(key); last <= revision {
		return last
	}
	return 0
}

// LastIn returns the last revision in the name of a segment's manifest, or 0 for other objects. A pack never
// contains the newest segment.
func LastIn(key string) int64 {
	s := parseName(path.Base(key))
	if s == nil || s.packed || !strings.HasSuffix(key, manifestSuffix) {
		return 0
	}
	return s.last
}
