package archive

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/store"
)

// EndsIn reports whether the newest segment in a listing belongs to a lineage. It trusts the names of the objects.
func EndsIn(objects []store.Object, lineage string) bool {
	newest := NewestManifest(objects)
	return newest != "" && parseName(path.Base(newest)).tag == tagOf(lineage)
}

// StoredSince reports whether a listing has a segment or an Idle from the second of a time, or from a later one.
func StoredSince(objects []store.Object, t time.Time) bool {
	return slices.ContainsFunc(objects, func(o store.Object) bool {
		return (IsIdle(o.Key) || LastIn(o.Key) > 0) && o.Modified.Unix() >= t.Unix()
	})
}

// StoredAfter reports whether a listing has a segment of a lineage from after a time, by the clock of the store.
func StoredAfter(objects []store.Object, lineage string, t time.Time) bool {
	return slices.ContainsFunc(objects, func(o store.Object) bool {
		return o.Modified.After(t) && LastIn(o.Key) > 0 && parseName(path.Base(o.Key)).tag == tagOf(lineage)
	})
}

// isLost reports whether an object is damaged or deleted, so that reading it again cannot help.
func isLost(err error) bool { return IsDamage(err) || errors.Is(err, store.ErrNotExist) }

// Beyond returns the newest intact segment in a listing that contains a later revision than the given one, or nil.
func Beyond(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, revision int64) (*Manifest, error) {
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
	l, found := &Log{Repository: repo, ClusterID: clusterID}, map[string]bool{}
	spans := slices.DeleteFunc(spansOf(clusterID, objects), func(s *span) bool { return !s.listed || s.last <= revision })
	slices.SortStableFunc(spans, func(a, b *span) int { return cmp.Compare(b.last, a.last) })
	for _, s := range spans {
		if found[s.tag] {
			continue
		}
		segments, err := l.readSpan(ctx, s)
		if isLost(err) {
			continue
		}
		if found[s.tag] = true; err != nil {
			unread = append(unread, err)
		} else {
			ends = append(ends, segments[len(segments)-1])
		}
	}
	return ends, unread
}

// EndOfOtherLineage returns the last segment of a log that was written after a time, or nil. It ignores the given lineages, and
// only sends requests if the listing shows another one.
func EndOfOtherLineage(ctx context.Context, repo store.Store, clusterID string, objects []store.Object, ignored []string, after time.Time) (_ *Manifest, unread []error) {
	known := make(map[string]bool)
	for _, lineage := range ignored {
		known[tagOf(lineage)] = true
	}
	others := slices.DeleteFunc(manifestsIn(objects), func(o store.Object) bool {
		return known[parseName(path.Base(o.Key)).tag] || o.Modified.Before(after.Truncate(time.Second))
	})
	ends, unread := EndsBeyond(ctx, repo, clusterID, others, 0)
	for _, m := range ends {
		if mark := m.NewestMark(); mark != nil && mark.To.After(after) { // the times of objects change if they are copied
			return m, nil
		}
	}
	return nil, unread
}

// LastLock returns the lineage, the Lock and the last revision of the last writer in a listing. All are zero if they are unknown.
func LastLock(ctx context.Context, repo store.Store, clusterID string, objects []store.Object) (lineage, lock string, revision int64) {
	if hasIdle(clusterID, objects) {
		if i := readIdle(ctx, repo, clusterID); i != nil {
			return i.Lineage, i.Lock, i.Until.Revision
		}
	}
	if m, _ := Beyond(ctx, repo, clusterID, objects, 0); m != nil {
		return m.Lineage, m.Lock, m.Last
	}
	return "", "", 0
}

// ListedEnds has the last archived revision of each lineage. It trusts the names of the objects, and ignores gaps.
type ListedEnds struct{ byTag map[string]int64 }

// NewListedEnds returns the ends of the logs in a listing.
func NewListedEnds(clusterID string, objects []store.Object) ListedEnds {
	ends := ListedEnds{make(map[string]int64)}
	for _, s := range spansOf(clusterID, objects) {
		if s.listed {
			ends.byTag[s.tag] = max(ends.byTag[s.tag], s.last)
		}
	}
	return ends
}

// Of returns the end of a lineage, or 0 if it has no log.
func (e ListedEnds) Of(lineage string) int64 { return e.byTag[tagOf(lineage)] }

// HighestExcept returns the highest end of all other lineages, or 0.
func (e ListedEnds) HighestExcept(lineages []string) (highest int64) {
	for tag, last := range e.byTag {
		if !slices.ContainsFunc(lineages, func(lineage string) bool { return tagOf(lineage) == tag }) {
			highest = max(highest, last)
		}
	}
	return highest
}
