package archive

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/internal/timeline"
)

// Outline returns the log of each lineage as the names in a listing show it.
func Outline(clusterID string, objects []store.Object) (logs []*timeline.Log) {
	stored := make(map[string]time.Time, len(objects))
	for _, o := range objects {
		stored[o.Key] = o.Modified
	}
	byTag := make(map[string]*timeline.Log)
	for _, s := range spansOf(clusterID, objects) {
		if !s.listed {
			continue
		}
		log := byTag[s.tag]
		if log == nil {
			log = &timeline.Log{Tag: s.tag}
			byTag[s.tag], logs = log, append(logs, log)
		}
		log.Last = max(log.Last, s.last)
		if !s.packed {
			log.Stored = Later(log.Stored, stored[s.key()])
			log.Touched = log.Stored
		}
		switch n := len(log.Spans) - 1; {
		case s.bytes == 0: // its data is missing
		case n >= 0 && s.first <= log.Spans[n].Last+1:
			log.Spans[n].Last = max(log.Spans[n].Last, s.last)
		default:
			log.Spans = append(log.Spans, timeline.Span{First: s.first, Last: s.last})
		}
	}
	if len(logs) > 0 {
		newest := slices.MaxFunc(logs, func(a, b *timeline.Log) int { return a.Stored.Compare(b.Stored) })
		newest.Touched = Later(newest.Stored, stored[Folder(clusterID)+idleName])
	}
	return logs
}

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

// ReadEnd returns the last moment at which the log was complete. objects is a listing of the log. unread means that the end may
// be intact, but could not be read.
func (l *Log) ReadEnd(ctx context.Context, objects []store.Object) (end *timeline.Mark, unread bool) {
	own, _ := Partition(objects, l.Lineage)
	last, errs := EndsBeyond(ctx, l.Repository, l.ClusterID, own, 0)
	if len(errs) > 0 {
		return nil, true
	}
	if len(last) == 0 || last[0].NewestMark() == nil {
		return &timeline.Mark{}, false
	}
	mark := last[0].NewestMark()
	if idle := readIdle(ctx, l.Repository, l.ClusterID).endOf(l.Lineage, last[0].Last); idle != nil && idle.Until.To.After(mark.To) {
		mark = &idle.Until
	}
	return &timeline.Mark{Revision: mark.Revision, At: mark.To}, false
}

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
		found[s.tag] = true
		if err != nil {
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
	m, _ := Beyond(ctx, repo, clusterID, objects, 0)
	if i := readIdle(ctx, repo, clusterID); i != nil && (m == nil || !i.isOlderThan(m)) {
		return i.Lineage, i.Lock, i.Until.Revision
	}
	if m != nil {
		return m.Lineage, m.Lock, m.Last
	}
	return "", "", 0
}

// ListedEnds has the last archived revision of each lineage. It trusts the names of the objects, and ignores gaps.
type ListedEnds struct{ byTag map[string]int64 }

// NewListedEnds returns the ends of the logs in a listing.
func NewListedEnds(clusterID string, objects []store.Object) ListedEnds {
	ends := ListedEnds{make(map[string]int64)}
	for _, log := range Outline(clusterID, objects) {
		ends.byTag[log.Tag] = log.Last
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
