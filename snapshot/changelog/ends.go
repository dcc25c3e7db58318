package changelog

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"

	"github.com/etcdkit/etcdkit/snapshot/store"
)

// Partition divides a listing into the segments and packs of a lineage, and the rest.
func Partition(objects []store.Object, lineage string) (own, others []store.Object) {
	tag := tagOf(lineage)
	for _, o := range objects {
		if s := parseName(path.Base(o.Key)); s != nil && s.tag == tag {
			own = append(own, o)
		} else {
			others = append(others, o)
		}
	}
	return own, others
}

// isLost reports whether an object is damaged or deleted, so that reading it again cannot help.
func isLost(err error) bool { return IsDamage(err) || errors.Is(err, store.ErrNotExist) }

// beyond returns the newest intact segment in a listing that contains a later revision than the given one, or nil.
func beyond(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, revision int64) (*Manifest, error) {
	for _, o := range slices.Backward(manifestsIn(objects)) {
		if LastIn(o.Key) <= revision {
			continue
		}
		if m, err := (&Log{Repository: repo, ClusterID: clusterID}).segment(ctx, o.Key); !isLost(err) {
			return m, err
		}
	}
	return nil, nil
}

// EndsBeyond returns the last intact segment of each lineage whose log has a later revision than the given one. If some
// cannot be read, it returns the others with the errors.
func EndsBeyond(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, revision int64) (ends []*Manifest, unread []error) {
	return (&Log{Repository: repo, ClusterID: clusterID}).lastSegments(ctx, spansOf(clusterID, objects), revision)
}

// lastSegments is EndsBeyond for some segments and packs, which it overwrites.
func (l *Log) lastSegments(ctx context.Context, spans []*span, revision int64) (ends []*Manifest, unread []error) {
	found := map[string]bool{}
	spans = slices.DeleteFunc(spans, func(s *span) bool { return !s.listed || s.last <= revision })
	slices.SortStableFunc(spans, func(a, b *span) int { return cmp.Compare(b.last, a.last) })
	for _, s := range spans {
		if found[s.tag] {
			continue
		}
		segments, err := l.readSpan(ctx, s)
		if isLost(err) {
			continue
		}
		found[s.tag] = true
		if err != nil {
			unread = append(unread, err)
		} else {
			ends = append(ends, segments[len(segments)-1])
		}
	}
	return ends, unread
}

// LastLock returns the lineage, the Lock and the last revision of the last writer in a listing. All are zero if they are unknown.
func LastLock(ctx context.Context, repo store.Store, clusterID string, objects []store.Object) (lineage, lock string, revision int64) {
	m, _ := beyond(ctx, repo, clusterID, objects, 0)
	if i := readIdle(ctx, repo, clusterID); i != nil && (m == nil || !i.isOlderThan(m)) {
		return i.Lineage, i.Lock, i.Until.Revision
	}
	if m != nil {
		return m.Lineage, m.Lock, m.Last
	}
	return "", "", 0
}
