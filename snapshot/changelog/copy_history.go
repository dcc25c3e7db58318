package changelog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A repository can be rolled back with its cluster, for example on one virtual machine. It then continues its lineage with other
// changes, and only a copy still has the earlier ones. Both histories in one log would make each of them impossible to restore.

// CheckCopy returns ErrForked if the log in the target of a copy may have other changes for the same revisions. That is only
// possible where each log has a part that the other one lacks, and the two overlap. It skips what it cannot read, because Copy
// reports that.
func (l *Log) CheckCopy(ctx context.Context, to store.Store, sourceObjects, targetObjects []store.Object) error {
	c := &logCopier{Log: l, To: to}
	source, target := completeSpans(l.ClusterID, sourceObjects), completeSpans(l.ClusterID, targetObjects)
	onlyInTarget := without(target, source)
	for _, s := range without(source, target) {
		overlaps := func(other *span) bool { return other.first <= s.last && s.first <= other.last }
		if !slices.ContainsFunc(onlyInTarget, overlaps) {
			continue
		}
		segments, err := c.readSpan(ctx, s)
		if err == nil {
			err = c.checkSameHistory(ctx, segments, source, onlyInTarget)
		}
		if errors.Is(err, ErrForked) || store.IsDown(err) {
			return err
		}
	}
	return context.Cause(ctx)
}

// completeSpans returns the complete segments and packs in a listing.
func completeSpans(clusterID string, objects []store.Object) []*span {
	return slices.DeleteFunc(spansOf(clusterID, objects), func(s *span) bool { return !s.listed })
}

// without returns the spans that another log lacks.
func without(all, other []*span) []*span {
	shared := make(map[string]bool, len(other))
	for _, s := range other {
		shared[s.key()] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(s *span) bool { return shared[s.key()] })
}

// checkSameHistory returns ErrForked if the copy may have other changes for the revisions of some segments. source is the
// log that is copied, and others are the parts that only the copy has.
func (c *logCopier) checkSameHistory(ctx context.Context, segments []*Manifest, source, others []*span) error {
	copied := &Log{Repository: c.To, ClusterID: c.ClusterID}
	first, last := segments[0], segments[len(segments)-1]
	added, err := withoutPresent(ctx, copied, segments, others)
	if err != nil {
		return err
	}
	for _, s := range others {
		if s.tag != tagOf(first.Lineage) || s.last < first.First || s.first > last.Last || isAmong(s, segments) || c.isPacked(ctx, s, source) {
			continue
		}
		earlier, _ := copied.readSpan(ctx, s) // an unreadable segment cannot be compared
		for _, a := range earlier {
			for _, b := range added {
				if err := c.compare(ctx, copied, a, b); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// withoutPresent returns the segments of a pack that a copy does not have alone. The others add no history to it.
func withoutPresent(ctx context.Context, copied *Log, segments []*Manifest, there []*span) ([]*Manifest, error) {
	alone, err := copied.readSpans(ctx, slices.DeleteFunc(slices.Clone(there), func(s *span) bool { return !isAmong(s, segments) }))
	return slices.DeleteFunc(slices.Clone(segments), func(m *Manifest) bool {
		return slices.ContainsFunc(alone, func(own spanRead) bool {
			return len(own.segments) > 0 && own.segments[0].StoredSHA256 == m.StoredSHA256
		})
	}), err
}

func isAmong(s *span, segments []*Manifest) bool {
	return !s.packed && slices.ContainsFunc(segments, func(m *Manifest) bool { return m.Name == s.name })
}

// isPacked reports whether the source has merged a segment into one of its packs.
func (c *logCopier) isPacked(ctx context.Context, segment *span, source []*span) bool {
	return slices.ContainsFunc(source, func(p *span) bool {
		if !p.mayContain(segment) {
			return false
		}
		segments, _ := c.packs.read(ctx, c.Log, p) // an unreadable pack proves nothing
		return isAmong(segment, segments)
	})
}

// compare returns ErrForked unless a segment in the copy and one in the source have the same changes for their common revisions.
func (c *logCopier) compare(ctx context.Context, copied *Log, earlier, m *Manifest) error {
	first, last := max(earlier.First, m.First), min(earlier.Last, m.Last)
	if first > last || earlier.StoredSHA256 == m.StoredSHA256 {
		return nil
	}
	there, errThere := copied.hashes(ctx, earlier, first, last)
	here, errHere := c.hashes(ctx, m, first, last)
	problem := "has other changes"
	switch err := errors.Join(errThere, errHere); {
	case errors.Is(err, codec.ErrNoIdentity):
		problem = "has another encrypted segment"
	case IsDamage(errThere): // the source repairs it
		return nil
	case err != nil:
		return err
	case maps.Equal(there, here):
		return nil
	}
	return hint.With(forkedCopyError(fmt.Sprintf("the copy %s for %s than segment %s of the source", problem, Revisions(first, last), m.Name)),
		"if the source was rolled back with its cluster, only this copy has the lost changes; keep it, and copy the source to a new repository")
}

// forkedCopyError matches ErrForked.
type forkedCopyError string

func (e forkedCopyError) Error() string      { return string(e) }
func (forkedCopyError) Is(target error) bool { return target == ErrForked }
