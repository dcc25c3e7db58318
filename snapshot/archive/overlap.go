package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/store"
)

// Overlaps remembers how segments with common revisions compare, so that their data is read only once. A key consists of the names
// of two segments. Its value is the first revision with different changes, or 0 if they have the same changes.
type Overlaps map[string]int64

// fork is a span of revisions for which the log has two histories.
type fork struct {
	lineage     string
	first, last int64
}

func (k fork) String() string {
	return fmt.Sprintf("two runs have archived different changes from revision %d on", k.first)
}

// findForks compares the segments of a lineage whose names show common revisions after the given one. spans are sorted by revision.
func (f *windowFinder) findForks(ctx context.Context, lineage string, spans []*span, after int64) error {
	log := &Log{Repository: f.repo, ClusterID: f.clusterID, Lineage: lineage, overlaps: f.overlaps}
	for i, a := range spans {
		for _, b := range spans[i+1:] {
			if b.first > a.last {
				break
			}
			last := min(a.last, b.last)
			if last <= after || !a.listed || !b.listed {
				continue
			}
			h, err := log.history(ctx, []*span{a, b}, b.first-1, last)
			switch {
			case err == nil && errors.Is(h.Broken, ErrForked):
				f.forks = append(f.forks, fork{lineage, h.Last + 1, last})
			case err == nil:
			case ctx.Err() != nil, errors.Is(err, store.ErrUnreachable), errors.Is(err, store.ErrNotExist):
				return err
			} // other errors do not hide the log: a monitor may only have the permission to read manifests
		}
	}
	return nil
}

// withoutForks removes the revisions of each fork from the log of a lineage. The log continues only after a later base, because a
// restore refuses a base whose last change has two versions.
func (f *windowFinder) withoutForks(lineage string, log []*stretch) []*stretch {
	for _, k := range f.forks {
		for i := len(log) - 1; i >= 0 && k.lineage == lineage; i-- {
			s := log[i]
			if k.last+1 < s.first || k.first > s.last {
				continue
			}
			before, after := &stretch{first: s.first, last: k.first - 1}, &stretch{first: k.last + 2, last: s.last}
			for _, p := range s.parts {
				if p.last < k.first {
					before.parts = append(before.parts, p)
				} else {
					after.parts = append(after.parts, p)
				}
			}
			log = slices.Replace(log, i, i+1, before, after)
		}
	}
	return log
}

// forkIn describes the first fork of a lineage between two revisions. It returns "" if there is none.
func (f *windowFinder) forkIn(lineage string, first, last int64) string {
	for _, k := range f.forks {
		if k.lineage == lineage && k.first <= last && first <= k.last+1 && first <= last {
			return k.String()
		}
	}
	return ""
}
