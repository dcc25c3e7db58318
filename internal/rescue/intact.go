package rescue

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"sort"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// record is the place of a readable record in a file.
type record struct {
	rev    mvccdb.Revision
	key    uint64 // hash of its key
	hash   uint64 // of its key and value
	offset int64
	file   *file
	blanks uint16 // runs of zeros in a long value; a page of another commit usually adds some

	isDeletion bool
	isLoose    bool // no tree is known to contain its page, so a compaction may have removed it since
	isLong     bool // it ends on an overflow page, so its value can be wrong although its page is right
	isTorn     bool // its value is wrong
}

func recordOf(r *mvccdb.Record) record {
	return record{rev: r.Rev, key: hashOf(r.Key, nil), hash: hashOf(r.Key, r.Value), offset: r.Offset, isDeletion: r.Tombstone}
}

func (r *record) equals(other *record) bool {
	return r.hash == other.hash && r.isDeletion == other.isDeletion
}

// isSummed reports whether the SHA-256 of a backup covers the record.
func (r *record) isSummed() bool { return r.file.isSummed && !r.isLoose }

func (r *record) load() (mvccdb.Record, error) { return r.file.RecordAt(r.offset, r.rev) }

// successor returns the lowest revision after rev.
func successor(rev mvccdb.Revision) mvccdb.Revision {
	return mvccdb.Revision{Main: rev.Main, Sub: rev.Sub + 1}
}

// from returns the records from a revision on.
func from(records []record, rev mvccdb.Revision) []record {
	return records[sort.Search(len(records), func(i int) bool { return records[i].rev.Compare(rev) >= 0 }):]
}

// copiesOf returns the records with a revision.
func copiesOf(records []record, rev mvccdb.Revision) []record {
	records = from(records, rev)
	n := 0
	for n < len(records) && records[n].rev == rev {
		n++
	}
	return records[:n]
}

// hole is a range of revisions whose pages are damaged. It includes first, but not end.
type hole struct{ first, end mvccdb.Revision }

// endless is hole.end if the last records are lost.
func endless() mvccdb.Revision { return mvccdb.Revision{Main: math.MaxInt64} }

// intact is what is left of the keys of a file. Its tree is the newest one with any records.
type intact struct {
	records []record // of all pages, by revision; equal copies are left out
	holes   []hole   // of the tree
	leaves  []hole   // the range of each leaf of the tree
	isMixed bool     // the tree has pages of other commits, which can hide leaves without a hole
}

// contains reports whether one of some sorted ranges contains a revision.
func contains(ranges []hole, rev mvccdb.Revision) bool {
	i := sort.Search(len(ranges), func(i int) bool { return ranges[i].end.Compare(rev) > 0 })
	return i < len(ranges) && ranges[i].first.Compare(rev) <= 0
}

// newestInTree returns the last revision in the tree, or 0.
func (in *intact) newestInTree() int64 {
	if len(in.leaves) == 0 {
		return 0
	}
	return in.leaves[len(in.leaves)-1].end.Main
}

// readIntact sets f.intact.
func (f *file) readIntact(ctx context.Context) error {
	if err := f.readPages(ctx); err != nil {
		return err
	}
	f.holes = []hole{{end: endless()}}
	for i, tree := range slices.Concat(f.Trees, f.found) {
		if err := f.readTree(ctx, tree); err != nil {
			return err
		}
		if len(f.leaves) > 0 {
			f.isMixed = f.isMixed || i > 0 || len(f.Trees) == 0
			break
		}
	}
	slices.SortFunc(f.records, func(a, b record) int {
		if a.rev != b.rev {
			return a.rev.Compare(b.rev)
		}
		return cmp.Or(cmp.Compare(a.hash, b.hash), trueFirst(!a.isLoose, !b.isLoose), trueFirst(!a.isTorn, !b.isTorn), cmp.Compare(a.offset, b.offset))
	})
	f.records = slices.CompactFunc(f.records, func(a, b record) bool { return a.rev == b.rev && a.equals(&b) })
	return nil
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// readPages adds the records of all pages as loose ones, in the order of the file.
func (f *file) readPages(ctx context.Context) (failed error) {
	var zeroed []int
	ownZeros, blank := 0, make([]byte, 4)
	err := f.EachRecord(ctx, func(stored *mvccdb.Record, ending mvccdb.Ending) {
		rec := recordOf(stored)
		rec.file, rec.isLoose, rec.isLong, rec.isTorn = f, true, ending != mvccdb.OnFirstPage, ending == mvccdb.OnForeignPage
		if rec.isLong {
			rec.blanks = uint16(min(bytes.Count(stored.Value, blank), math.MaxUint16))
		}
		if ownZeros <= enoughOwnZeros && !rec.isTorn {
			switch zeros, err := f.ZerosIn(stored); {
			case err != nil:
				failed = err
			case zeros == mvccdb.OwnZeros:
				ownZeros++
			case zeros == mvccdb.ZeroedPage:
				zeroed = append(zeroed, len(f.records))
			}
		}
		f.records = append(f.records, rec)
	})
	for _, i := range zeroed {
		f.records[i].isTorn = len(zeroed)*ownZerosPerPage > ownZeros
	}
	return cmp.Or(err, failed)
}

// place is an element of a tree, or damage.
type place struct {
	record int // index in intact.records, or -1 for damage
	page   uint64
	first  mvccdb.Revision // that damage has lost, if it is known
}

// placesOf returns the elements and the damage of a tree in their order. A page with a warning counts as damage.
func (f *file) placesOf(ctx context.Context, tree *mvccdb.DB) (all []place, err error) {
	inPages, pageSize := f.records, int64(tree.PageSize())
	search := func(offset int64) int {
		return sort.Search(len(inPages), func(i int) bool { return inPages[i].offset >= offset })
	}
	odd := map[uint64]bool{}
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Raw: true, Workers: 1, Warning: func(d *mvccdb.Damage) { odd[d.Page] = true }}
	opts.Damage = func(d *mvccdb.Damage) error {
		all = append(all, place{record: -1, page: d.Page, first: d.First})
		return nil
	}
	err = mvccdb.Scan(ctx, tree, opts, func(b *mvccdb.Batch) (places []place, _ error) {
		for _, e := range b.Elements {
			p := place{record: -1, page: e.Page}
			if i := search(e.Offset); i < len(inPages) && inPages[i].offset == e.Offset {
				p.record = i
			} else if stored, err := mvccdb.DecodeRecord(e); err == nil { // a small bucket has no page of its own
				rec := recordOf(&stored)
				rec.file, rec.isLoose = f, true
				p.record, f.records = len(f.records), append(f.records, rec)
			}
			places = append(places, p)
		}
		return places, nil
	}, func(places []place) error {
		all = append(all, places...)
		return nil
	})
	for i := range all {
		p := &all[i]
		if odd[p.page] {
			p.record = -1
		}
		if p.record < 0 {
			at := search(int64(p.page) * pageSize)
			f.isMixed = f.isMixed || (at < len(inPages) && inPages[at].offset/pageSize == int64(p.page))
		}
	}
	return all, err
}

// readTree marks the records of a tree, and finds its leaves and holes.
func (f *file) readTree(ctx context.Context, tree *mvccdb.DB) error {
	places, err := f.placesOf(ctx, tree)
	if err != nil {
		return err
	}
	f.holes = nil
	compact := f.state.CompactRevision()
	var previous mvccdb.Revision
	isOpen, page := false, uint64(0) // the last hole ends at the next record
	lose := func(first mvccdb.Revision) {
		if !isOpen {
			f.holes, isOpen = append(f.holes, hole{cmp.Or(first, successor(previous)), endless()}), true
		}
	}
	for _, p := range places {
		if p.record < 0 {
			lose(p.first)
			continue
		}
		rec := &f.records[p.record]
		isNext := rec.rev == successor(previous) || rec.rev == mvccdb.Revision{Main: max(previous.Main, compact, 1) + 1}
		if !isNext && rec.rev.Main > compact {
			lose(mvccdb.Revision{})
		}
		if isOpen {
			f.holes[len(f.holes)-1].end = rec.rev
		}
		if isOpen || p.page != page {
			f.leaves = append(f.leaves, hole{first: rec.rev})
		}
		f.leaves[len(f.leaves)-1].end = successor(rec.rev)
		rec.isLoose, isOpen, previous, page = false, false, rec.rev, p.page
	}
	return nil
}

// readBucket returns copies of the intact elements of a small bucket, and whether these are all.
func readBucket(ctx context.Context, tree *mvccdb.DB, name string) (all []mvccdb.Element, isWhole bool, err error) {
	exists, isDamaged := false, false
	opts := mvccdb.Options{Buckets: []string{name}, Workers: 1, Warning: func(*mvccdb.Damage) { isDamaged = true }}
	opts.Damage = func(*mvccdb.Damage) error {
		isDamaged = true
		return nil
	}
	err = mvccdb.Scan(ctx, tree, opts, func(b *mvccdb.Batch) (struct{}, error) {
		exists = true
		for _, e := range b.Elements {
			e.RawKey, e.RawValue = bytes.Clone(e.RawKey), bytes.Clone(e.RawValue)
			all = append(all, e)
		}
		return struct{}{}, nil
	}, func(struct{}) error { return nil })
	return all, exists && !isDamaged, err
}
