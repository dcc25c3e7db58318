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

// pages is what the pages of a file say about the keys. Its tree is the newest one with any records.
type pages struct {
	records []record // from all pages, by revision; equal copies are left out
	trailer mvccdb.Trailer
	extent
	// hasUnreadablePage means that a page of the tree is lost or invalid.
	hasUnreadablePage bool
}

// extent says which revisions a tree has.
type extent struct {
	// covered are the revisions between the holes of the tree. If the tree is from one commit, it has every record of
	// these revisions that no compaction has removed.
	covered spans
	newest  int64 // the last revision in the tree
	// isMixed means that the tree has pages of other commits. Such a page can hide records without leaving a hole.
	isMixed bool
}

// isSummed reports whether the file is a backup whose SHA-256 matches.
func (p *pages) isSummed() bool { return p.trailer == mvccdb.TrailerGood }

// hasInTree reports whether the tree has a change of the same key at the same revision.
func (p *pages) hasInTree(rec *record) bool {
	return slices.ContainsFunc(copiesOf(p.records, rec.rev), func(own record) bool { return own.key == rec.key && !own.isLoose })
}

// lacks reports whether the tree covers the revision of a record, and does not have it.
func (p *pages) lacks(rec *record) bool {
	return p.covered.contain(only(rec.rev.Main)) && !p.hasInTree(rec)
}

// readPages sets f.pages.
func (f *file) readPages(ctx context.Context) (err error) {
	if len(f.Trees) > 0 {
		f.trailer, err = mvccdb.CheckTrailer(ctx, f.Trees[0])
	}
	if err = cmp.Or(err, f.readRecords(ctx)); err != nil {
		return err
	}
	for i, tree := range slices.Concat(f.Trees, f.found) {
		isOlderCommit := i > 0 || len(f.Trees) == 0
		f.extent, err = f.readTree(ctx, tree, isOlderCommit)
		if err != nil {
			return err
		}
		if f.newest > 0 {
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

	// If a part of the tree has replaced its root, the older records are loose, and the tree has no hole. So it covers the
	// revisions before its first record only if no page has one of them.
	first := slices.IndexFunc(f.records, func(rec record) bool { return !rec.isLoose })
	if first > 0 && len(f.covered) > 0 && !f.isSummed() {
		f.covered = f.covered.from(f.records[first].rev.Main)
		if len(f.covered) > 0 {
			f.covered[0].first = max(f.covered[0].first, f.records[first].rev.Main)
		}
	}
	return nil
}

// readRecords adds the records of all pages as loose ones, in the order of the file.
func (f *file) readRecords(ctx context.Context) (failed error) {
	var zeros zeroCount
	var zeroed []int
	blank := make([]byte, 4)
	err := f.EachRecord(ctx, func(stored *mvccdb.Record, ending mvccdb.Ending) {
		rec := recordOf(stored)
		rec.file = f
		rec.isLoose = true
		rec.isLong = ending != mvccdb.OnFirstPage
		rec.isTorn = ending == mvccdb.OnForeignPage
		if rec.isLong {
			rec.blanks = uint16(min(bytes.Count(stored.Value, blank), math.MaxUint16))
			isPadded, err := f.HasPadding(stored)
			failed = cmp.Or(failed, err)
			rec.isPadded = isPadded
			if isPadded {
				rec.isFollowed, err = f.IsFollowed(stored)
				failed = cmp.Or(failed, err)
			}
		}
		if !rec.isTorn {
			isZeroed, err := zeros.hasZeroedPage(stored, f.ZerosIn)
			failed = cmp.Or(failed, err)
			if isZeroed {
				zeroed = append(zeroed, len(f.records))
			}
		}
		f.records = append(f.records, rec)
	})
	for _, i := range zeroed {
		f.records[i].isTorn = zeros.showsDamage()
	}
	return cmp.Or(err, failed)
}

// place is a record of a tree, or damage.
type place struct {
	record int // index in pages.records, or damaged
	page   uint64
	first  mvccdb.Revision // the first revision that damage has lost, if the parent of its page says so
}

const damaged = -1

// placesOf returns the records and the damage of a tree in their order. A page with a warning counts as damage.
func (f *file) placesOf(ctx context.Context, tree *mvccdb.DB) (all []place, err error) {
	inPages := f.records
	odd := map[uint64]bool{}
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Raw: true, Workers: 1, Warning: func(d *mvccdb.Damage) { odd[d.Page] = true }}
	opts.Damage = func(d *mvccdb.Damage) error {
		f.hasUnreadablePage = true
		all = append(all, place{record: damaged, page: d.Page, first: d.First})
		return nil
	}
	err = mvccdb.Scan(ctx, tree, opts, func(b *mvccdb.Batch) (places []place, _ error) {
		for _, e := range b.Elements {
			p := place{record: damaged, page: e.Page}
			i := sort.Search(len(inPages), func(i int) bool { return inPages[i].offset >= e.Offset })
			if i < len(inPages) && inPages[i].offset == e.Offset {
				p.record = i
			} else if stored, err := mvccdb.DecodeRecord(e); err == nil { // a small bucket has no page of its own
				rec := recordOf(&stored)
				rec.file = f
				rec.isLoose = true
				p.record = len(f.records)
				f.records = append(f.records, rec)
			}
			places = append(places, p)
		}
		return places, nil
	}, func(places []place) error {
		all = append(all, places...)
		return nil
	})
	for i := range all {
		if odd[all[i].page] {
			all[i].record = damaged
		}
	}
	return all, err
}

// readTree marks the records of a tree, and finds the revisions that it covers. A hole that is not blank, or that has
// no damaged page at all, shows that the tree is mixed. An older commit counts as mixed, because later commits may have
// reused its pages.
func (f *file) readTree(ctx context.Context, tree *mvccdb.DB, isOlderCommit bool) (extent, error) {
	places, err := f.placesOf(ctx, tree)
	if err != nil {
		return extent{}, err
	}
	isMixed := isOlderCommit
	compact := max(f.state.CompactRevision(), 1)
	var covered spans
	var previous mvccdb.Revision
	begin := int64(0) // the first revision after the last hole
	isInHole := false
	for _, p := range places {
		if p.record == damaged {
			isBlank, err := f.IsBlank(p.page)
			if err != nil {
				return extent{}, err
			}
			isMixed = isMixed || !isBlank
			if !isInHole {
				covered = covered.add(span{begin, max(previous.Main, p.first.Main) - 1})
			}
			isInHole = true
			continue
		}
		rec := &f.records[p.record]
		continuesTransaction := rec.rev == mvccdb.Revision{Main: previous.Main, Sub: previous.Sub + 1}
		isNext := continuesTransaction || rec.rev == mvccdb.Revision{Main: max(previous.Main, compact) + 1}
		skipsRevisions := rec.rev.Main > compact && !isNext
		if skipsRevisions && !isInHole {
			covered = covered.add(span{begin, previous.Main - 1})
			isMixed = true
		}
		if skipsRevisions || isInHole {
			begin = rec.rev.Main + min(rec.rev.Sub, 1) // the hole may have the beginning of this transaction
		}
		isInHole = false
		rec.isLoose = false
		previous = rec.rev
	}
	if !isInHole {
		covered = covered.add(span{begin, previous.Main})
	}
	return extent{covered, previous.Main, isMixed}, nil
}
