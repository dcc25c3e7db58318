package changelog

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// NewestIn returns the segment with which the log in a listing ends, or nil if there is no log. revision is that of the cluster.
// It prefers the lineage of l.
func (l *Log) NewestIn(ctx context.Context, objects []store.Object, revision int64) (m *Manifest, err error) {
	var stored []timeline.ListedSegment
	for _, o := range manifestsIn(objects) {
		s := parseName(path.Base(o.Key))
		stored = append(stored, timeline.ListedSegment{Key: o.Key, Tag: s.tag, Last: s.last})
	}
	for _, s := range timeline.LastSegments(stored, l.Lineage, revision) {
		m, err = l.segment(ctx, s.Key)
		if err == nil {
			break
		}
	}
	return m, err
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

// LastIn returns the last revision in the name of a segment's manifest, or 0 for other objects. A pack never
// contains the newest segment.
func LastIn(key string) int64 {
	s := parseName(path.Base(key))
	if s == nil || s.packed || !strings.HasSuffix(key, manifestSuffix) {
		return 0
	}
	return s.last
}
