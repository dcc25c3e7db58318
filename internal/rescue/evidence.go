package rescue

import (
	"cmp"
	"slices"
	"sort"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// evidence is what all sources of the history show, whatever became of their trees.
type evidence struct {
	records []record // by revision; several may have the same one
	anchors []anchor // in their order
	backups []*base  // whose SHA-256 matches
}

// anchor is an entry whose revision is known, because it alone puts the value of a record.
type anchor struct {
	index    uint64
	revision int64
	hash     uint64
}

func (r *rescue) gatherEvidence(bases []*base) error {
	r.evidence = evidence{}
	files := r.relatedFiles()
	for _, f := range files {
		if len(r.records) == 0 {
			r.records = f.records
		} else {
			r.records = merge(r.records, f.records)
		}
	}
	for _, b := range bases {
		if b.isProven && !b.isSpare && slices.Contains(files, b.file) {
			r.backups = append(r.backups, b)
		}
	}
	r.anchors = findAnchors(r.records, r.written)
	for i := range r.records {
		for j := i + 1; j < len(r.records) && r.records[j].rev == r.records[i].rev; j++ {
			if err := r.markTorn(&r.records[i], &r.records[j]); err != nil {
				return err
			}
		}
	}
	return nil
}

// markTorn finds the torn one of two different copies of a record: there, the difference begins with a page.
func (r *rescue) markTorn(a, b *record) error {
	const chance = 8 // so many bytes at the beginning of a page may be equal nevertheless
	if a.key != b.key || a.hash == b.hash || a.isTorn || b.isTorn {
		return nil
	}
	first, errA := a.load()
	second, errB := b.load()
	if errA != nil || errB != nil || len(first.RawValue) != len(second.RawValue) {
		return cmp.Or(errA, errB)
	}
	at := 0
	for at < len(first.RawValue) && first.RawValue[at] == second.RawValue[at] {
		at++
	}
	inA, errA := a.file.PlaceInPage(&first, at)
	inB, errB := b.file.PlaceInPage(&second, at)
	a.isTorn = inA < chance && inB >= chance && !a.isSummed() && !r.written.has(a)
	b.isTorn = inB < chance && inA >= chance && !b.isSummed() && !r.written.has(b)
	return cmp.Or(errA, errB)
}

func merge(a, b []record) []record {
	all := make([]record, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].rev.Compare(b[0].rev) <= 0 {
			all, a = append(all, a[0]), a[1:]
		} else {
			all, b = append(all, b[0]), b[1:]
		}
	}
	return append(append(all, a...), b...)
}

// findAnchors returns the longest series of anchors that is possible. A request that has failed can repeat the value
// of another revision, and an etcd that starts with a damaged database gives entries wrong revisions.
func findAnchors(records []record, w *written) []anchor {
	var all []anchor
	for i := range records {
		rec := &records[i]
		if entries := w.puts[rec.hash]; entries.First > 0 && entries.First == entries.Last && !rec.isDeletion && !w.kept[rec.key] {
			all = append(all, anchor{entries.First, rec.rev.Main, rec.hash})
		}
	}
	// An entry adds at most one revision, so the index of a later anchor is at least as far ahead of its revision.
	lead := func(a anchor) int64 { return int64(a.index) - a.revision }
	slices.SortStableFunc(all, func(a, b anchor) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(b.index, a.index))
	})
	all = slices.CompactFunc(all, func(a, b anchor) bool { return a.index == b.index && a.revision == b.revision })
	var ends []int // of the best series of each length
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

// laterRecords returns the records after an outcome. With any of them, it is not complete.
func (r *rescue) laterRecords(o *outcome) []record {
	later := from(r.records, mvccdb.Revision{Main: o.report.Revision + 1})
	// The free pages of a backup can have writes that followed it, and a restore keeps these pages.
	isJustRestored := r.history.at(1) != nil && !r.history.isFounded() && len(r.Damage) == 0
	if isJustRestored && (r.written.lastWrite == 0 || o.hasForeignRecords) {
		return slices.DeleteFunc(slices.Clone(later), func(rec record) bool { return rec.isLoose })
	}
	return later
}
