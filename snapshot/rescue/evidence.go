package rescue

import (
	"cmp"
	"slices"
	"sort"
)

// evidence is what the pages of all sources show, whatever became of their trees.
type evidence struct {
	records []record // by revision; several may have the same one
	anchors []anchor // in their order
	// refuted are the files whose last commit is readable, but contradicts the WAL. etcd may have started with such a
	// tree, and written records that are not true.
	refuted    []*file
	divergence *divergence // nil if the members agree
	// replayed has the keys of the records that dropReplayed has removed, with the last entry that has made one.
	replayed map[uint64]uint64
}

// anchor is a record whose value only one entry puts, with that entry.
type anchor struct {
	index    uint64
	revision int64
	hash     uint64
}

func (r *related) gatherEvidence(refuted []*file) (evidence, error) {
	e := evidence{refuted: refuted, replayed: map[uint64]uint64{}}
	for _, f := range r.files {
		e.records = merge(e.records, f.records)
	}
	for copies := range eachRevision(e.records) {
		for i := range copies {
			for j := range i {
				if err := r.markTorn(&copies[j], &copies[i]); err != nil {
					return e, err
				}
			}
		}
	}
	for _, f := range r.files {
		if f.isMixed || slices.Contains(refuted, f) {
			if err := e.dropReplayed(f, r.written); err != nil {
				return e, err
			}
		}
	}
	e.divergence = findDivergence(e.records, r.written, refuted)
	if e.divergence != nil {
		e.records = slices.DeleteFunc(slices.Clone(e.records), e.divergence.excludes)
	}
	e.anchors = findAnchors(e.records, r.written)
	return e, nil
}

// markTorn finds the torn one of two different copies of a record. An overflow page of another commit makes a value
// differ from the beginning of that page on. Copies lie at different offsets, so that is the case in only one of them.
func (r *related) markTorn(a, b *record) error {
	const chance = 8 // so many bytes at the beginning of a page may be equal nevertheless
	differ := a.key == b.key && a.hash != b.hash
	if !differ || a.isTorn || b.isTorn {
		return nil
	}
	first, errA := a.load()
	second, errB := b.load()
	if err := cmp.Or(errA, errB); err != nil || len(first.RawValue) != len(second.RawValue) {
		return err
	}
	at := 0
	for at < len(first.RawValue) && first.RawValue[at] == second.RawValue[at] {
		at++
	}
	inA, errA := a.file.PlaceInPage(&first, at)
	inB, errB := b.file.PlaceInPage(&second, at)
	a.isTorn = inA < chance && inB >= chance && !r.hasChecksum(a)
	b.isTorn = inB < chance && inA >= chance && !r.hasChecksum(b)
	return cmp.Or(errA, errB)
}

// hasChecksum reports whether a checksum covers the value of a record: that of a backup, or that of an entry.
func (r *related) hasChecksum(rec *record) bool { return rec.isSummed() || r.written.hasPut(rec) }

// merge merges sorted records. It does not copy the records of a single file.
func merge(a, b []record) []record {
	if len(a) == 0 {
		return b
	}
	all := make([]record, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].rev.Compare(b[0].rev) <= 0 {
			all = append(all, a[0])
			a = a[1:]
		} else {
			all = append(all, b[0])
			b = b[1:]
		}
	}
	return append(append(all, a...), b...)
}

// hasAnchor reports whether a series says that an entry has made a revision.
func hasAnchor(series []anchor, index uint64, revision int64) bool {
	i, isFound := slices.BinarySearchFunc(series, revision, func(a anchor, revision int64) int { return cmp.Compare(a.revision, revision) })
	return isFound && series[i].index == index
}

// findAnchors returns the longest series of anchors that is possible. A request that has failed can repeat the value
// of another revision, and an etcd that starts with a damaged database gives entries wrong revisions.
func findAnchors(records []record, w *written) []anchor {
	var all []anchor
	for i := range records {
		rec := &records[i]
		if index := w.onlyPutOf(rec); index > 0 {
			all = append(all, anchor{index, rec.rev.Main, rec.hash})
		}
	}
	// An entry adds at most one revision, so the index of a later anchor is at least as far ahead of its revision.
	lead := func(a anchor) int64 { return int64(a.index) - a.revision }
	slices.SortStableFunc(all, func(a, b anchor) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(b.index, a.index))
	})
	all = slices.CompactFunc(all, func(a, b anchor) bool { return a.index == b.index && a.revision == b.revision })
	// The series is therefore a longest subsequence with a rising lead, which patience sorting finds.
	var ends []int // the last anchor of the best series of each length
	before := make([]int, len(all))
	for i, a := range all {
		n := sort.Search(len(ends), func(n int) bool { return lead(all[ends[n]]) > lead(a) })
		if n > 0 {
			before[i] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, i)
		}
		ends[n] = i
	}
	series := make([]anchor, len(ends))
	for n := len(ends) - 1; n >= 0; n-- {
		series[n] = all[ends[n]]
		if n > 0 {
			ends[n-1] = before[ends[n]]
		}
	}
	return series
}
