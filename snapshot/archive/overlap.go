package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/codec"
)

// Overlaps remembers how segments with common revisions compare, so that their data is read only once. A key consists of the names
// of two segments. Its value is the first revision with different changes, or 0 if they have the same changes.
type Overlaps map[string]int64

// comparer compares the changes in segments.
type comparer struct {
	overlaps Overlaps // can be nil
	recent   []hashed // the last pair, because a long segment is compared with many short ones
}

// hashed is a segment with a hash of the changes of each revision.
type hashed struct {
	name string
	sums map[int64][sha256.Size]byte
}

// firstDifference returns the first common revision for which two segments have different changes, or 0.
func (c *comparer) firstDifference(ctx context.Context, l *Log, d doubt) (revision int64, err error) {
	if len(l.Identities) == 0 && len(d.a.Recipients)+len(d.b.Recipients) > 0 {
		return 0, codec.ErrNoIdentity
	}
	var both [2]hashed
	for i, m := range []*Manifest{d.a, d.b} {
		both[i].name = m.Name + m.StoredSHA256
		if at := slices.IndexFunc(c.recent, func(h hashed) bool { return h.name == both[i].name }); at >= 0 {
			both[i] = c.recent[at]
		} else {
			both[i].sums, err = l.hashes(ctx, m, m.First, m.Last)
			if err != nil {
				return 0, err
			}
		}
	}
	c.recent = both[:]
	for rev := d.first; rev <= d.last; rev++ {
		if both[0].sums[rev] != both[1].sums[rev] {
			return rev, nil
		}
	}
	return 0, nil
}

// fork is a span of revisions for which the log has two histories.
type fork struct {
	lineage     string
	first, last int64
}

func (k fork) String() string {
	return fmt.Sprintf("two runs have archived different changes from revision %d on", k.first)
}

// findForks compares the segments of a lineage whose names show common revisions. spans are sorted by revision.
func (f *windowFinder) findForks(ctx context.Context, lineage string, spans []*span) error {
	log := &Log{Repository: f.repo, ClusterID: f.clusterID, Lineage: lineage, comparer: &comparer{overlaps: f.overlaps}}
	for i, a := range spans {
		for _, b := range spans[i+1:] {
			if b.first > a.last {
				break
			}
			if !a.listed || !b.listed {
				continue
			}
			common := fork{lineage, b.first, min(a.last, b.last)}
			switch h, err := log.history(ctx, []*span{a, b}, common.first-1, common.last); {
			case endsSearch(ctx, err):
				return err
			case err != nil || h.Uncompared: // a monitor may only have the permission to read manifests
				f.uncompared = append(f.uncompared, common)
			case errors.Is(h.Broken, ErrForked):
				f.forks = append(f.forks, fork{lineage, h.Last + 1, common.last})
			}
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

// noteUncompared sets the doubt of a window whose log has overlaps that could not be compared.
func (f *windowFinder) noteUncompared(w *Window) {
	first, last := int64(End), int64(0)
	for _, k := range f.uncompared {
		if k.lineage == w.Lineage && k.last >= w.First && k.first <= w.Last && w.First < w.Last {
			first, last = min(first, k.first), max(last, k.last)
		}
	}
	if last > 0 && !w.EndInDoubt {
		newest := f.baseNamed(w.Bases[len(w.Bases)-1]).Revision
		w.EndInDoubt = newest <= last && newest < w.Last
		w.Doubt = "two runs have archived parts of " + Revisions(first, last) + "; to compare their changes, run snapshot verify --chain with the identity"
	}
}

// isOtherHistory reports whether the last segment of a window belongs to the other history of an earlier fork. That is so if
// it was written before the first base began, although it has later revisions.
func (f *windowFinder) isOtherHistory(w *Window, last *Manifest) bool {
	return f.forkIn(w.Lineage, 1, w.First) != "" && last.isAheadOf(f.baseNamed(w.Bases[0]))
}

// doubtEarlyEnd is isOtherHistory for overlaps that could not be compared. It only sets a doubt, because a wrong clock looks the same.
func (f *windowFinder) doubtEarlyEnd(w *Window, last *Manifest) {
	base := f.baseNamed(w.Bases[len(w.Bases)-1])
	if last.isAheadOf(base) && slices.ContainsFunc(f.uncompared, func(k fork) bool { return k.lineage == w.Lineage }) {
		w.EndInDoubt = true
		w.Doubt = fmt.Sprintf("the change log after revision %d is older than the backup of this revision, so it may have another history; "+
			"to check it, run snapshot verify --chain with the identity", base.Revision)
	}
}

// isAheadOf reports whether the segment had a later revision than a base before that base began.
func (m *Manifest) isAheadOf(b Base) bool {
	mark := m.NewestMark()
	return mark != nil && mark.Revision > b.Revision && mark.To.Before(b.Began)
}
