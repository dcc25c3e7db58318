package rescue

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// unbounded is a revision above all real ones, to which any number of entries can be added.
const unbounded = math.MaxInt64 / 2

// span is a range of revisions that includes both ends. It is empty if last is below first.
type span struct{ first, last int64 }

func only(revision int64) span { return span{revision, revision} }

func (s span) isExact() bool { return s.first == s.last }

// spans is a set of revisions. Its ranges are in order, and do not touch each other.
type spans []span

// add adds a range that does not begin before the last one.
func (all spans) add(s span) spans {
	n := len(all)
	switch {
	case s.last < s.first:
		return all
	case n > 0 && all[n-1].last+1 >= s.first:
		all[n-1].last = max(all[n-1].last, s.last)
		return all
	}
	return append(all, s)
}

// union returns the set of the revisions in any ranges.
func union(lists ...spans) (all spans) {
	sorted := slices.SortedFunc(slices.Values(slices.Concat(lists...)), func(a, b span) int { return cmp.Compare(a.first, b.first) })
	for _, s := range sorted {
		all = all.add(s)
	}
	return all
}

// from returns the ranges that end at a revision or later.
func (all spans) from(revision int64) spans {
	return all[sort.Search(len(all), func(i int) bool { return all[i].last >= revision }):]
}

// before returns the part of the set that is below a revision.
func (all spans) before(revision int64) (part spans) {
	for _, s := range all {
		part = part.add(span{s.first, min(s.last, revision-1)})
	}
	return part
}

// contain reports whether the set has all revisions of a range.
func (all spans) contain(s span) bool {
	rest := all.from(s.last)
	return len(rest) > 0 && rest[0].first <= s.first
}

// lack returns the revisions of a range that are not in the set.
func (all spans) lack(s span) (parts spans) {
	for _, known := range all.from(s.first) {
		if known.first > s.last {
			break
		}
		parts = parts.add(span{s.first, known.first - 1})
		s.first = known.last + 1
	}
	return parts.add(s)
}

// last returns the highest revision, or 0.
func (all spans) last() int64 {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].last
}
