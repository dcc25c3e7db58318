package rescue

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// record is the place of an intact record in a file.
type record struct {
	rev        mvccdb.Revision
	hash       uint64 // of its key and value
	offset     int64
	file       *file
	isDeletion bool
	isLoose    bool // no tree is known to contain its page, so a compaction may have removed it since
}

func recordOf(r *mvccdb.Record) record {
	return record{rev: r.Rev, hash: hashOf(r.Key, r.Value), offset: r.Offset, isDeletion: r.Tombstone}
}

func (r record) equals(other record) bool {
	return r.hash == other.hash && r.isDeletion == other.isDeletion
}

// hole is a range of revisions whose pages are damaged. It includes first, but not end.
type hole struct{ first, end mvccdb.Revision }

// endless is hole.end if the last records are lost.
func endless() mvccdb.Revision { return mvccdb.Revision{Main: math.MaxInt64} }

// intact is what is left of the keys of a file.
type intact struct {
	tree    *mvccdb.DB // the newest one with any records, or nil
	records []record   // of this tree, and loose ones in its holes, by revision
	holes   []hole
	cut     []string // keys of records that have lost a page
}

// trusted returns the records of the tree, or the loose ones if there is no tree.
func (in *intact) trusted() []record {
	if in.tree == nil || !slices.ContainsFunc(in.records, func(r record) bool { return r.isLoose }) {
		return in.records
	}
	return slices.DeleteFunc(slices.Clone(in.records), func(r record) bool { return r.isLoose })
}

// inHole reports whether a revision is in a hole.
func (in *intact) inHole(rev mvccdb.Revision) bool {
	i, _ := slices.BinarySearchFunc(in.holes, rev, func(h hole, rev mvccdb.Revision) int { return cmp.Or(h.end.Compare(rev), -1) })
	return i < len(in.holes) && in.holes[i].first.Compare(rev) <= 0
}

func (in *intact) hasHoleAfter(rev mvccdb.Revision) bool {
	return len(in.holes) > 0 && in.holes[len(in.holes)-1].end.Compare(rev) > 0
}

// ownRecords returns the intact records of the database of the first source.
func (r *rescue) ownRecords(ctx context.Context) ([]record, error) {
	if len(r.sources[0].files) == 0 {
		return nil, nil
	}
	in, err := r.sources[0].files[0].intactRecords(ctx)
	if err != nil {
		return nil, err
	}
	return in.trusted(), nil
}

// intactRecords reads the file at the first call.
func (f *file) intactRecords(ctx context.Context) (_ *intact, err error) {
	if f.intact == nil {
		f.intact, err = f.readIntact(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return f.intact, nil
}

func (f *file) readIntact(ctx context.Context) (*intact, error) {
	in := new(intact)
	for i, tree := range slices.Concat(f.Trees, f.found) {
		var err error
		in, err = f.readTree(ctx, tree)
		if err != nil {
			return nil, err
		}
		if n := len(in.records); n > 0 && (i > 0 || len(f.Damage) > 0) && !in.inHole(mvccdb.Revision{Main: math.MaxInt64 - 1}) {
			in.holes = append(in.holes, hole{mvccdb.Revision{Main: in.records[n-1].rev.Main + 1}, endless()}) // a later commit is lost
		}
		if len(in.records) > 0 || (len(in.holes) == 0 && i == 0) {
			break
		}
	}
	if len(in.records) == 0 && (in.tree == nil || len(in.holes) > 0 || len(f.Damage) > 0) {
		in = &intact{holes: []hole{{end: endless()}}}
	}
	if len(in.holes) == 0 {
		return in, nil
	}
	err := f.EachRecord(ctx, func(rec *mvccdb.Record) {
		if in.inHole(rec.Rev) && !slices.Contains(in.cut, string(rec.Key)) {
			loose := recordOf(rec)
			loose.file, loose.isLoose = f, true
			in.records = append(in.records, loose)
		}
	})
	in.records = sortRecords(in.records)
	return in, err
}

// sortRecords sorts records by revision, and keeps the first one of each.
func sortRecords(all []record) []record {
	slices.SortStableFunc(all, func(a, b record) int { return a.rev.Compare(b.rev) })
	return slices.CompactFunc(all, func(a, b record) bool { return a.rev == b.rev })
}

// readTree reads the records of a tree, and finds its holes.
func (f *file) readTree(ctx context.Context, tree *mvccdb.DB) (*intact, error) {
	in, zeros := &intact{tree: tree}, &content{tree: tree}
	var open *hole           // its end is the next record
	odd := map[uint64]bool{} // pages with a warning, which may have lost records
	previous, page := record{}, uint64(0)
	lose := func(first mvccdb.Revision) {
		if open == nil {
			open = &hole{first: cmp.Or(first, mvccdb.Revision{Main: previous.rev.Main, Sub: previous.rev.Sub + 1})}
		}
	}
	type element struct {
		record
		page uint64
		cut  []byte
		err  error
	}
	opts := mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}, Raw: true, Warning: func(d *mvccdb.Damage) { odd[d.Page] = true }}
	opts.Damage = func(d *mvccdb.Damage) error {
		lose(d.First)
		return nil
	}
	compact := f.state.CompactRevision()
	cut := map[mvccdb.Revision]string{}
	err := mvccdb.Scan(ctx, tree, opts, func(b *mvccdb.Batch) (all []element, _ error) {
		for _, e := range b.Elements {
			rec, err := mvccdb.DecodeRecord(e)
			el := element{record: recordOf(&rec), page: e.Page, err: err}
			if d, err := zeros.findLostPage(&rec); err != nil {
				return nil, err
			} else if d != nil {
				el.cut = bytes.Clone(rec.Key)
			}
			all = append(all, el)
		}
		return all, nil
	}, func(all []element) error {
		for _, e := range all {
			if e.err != nil {
				lose(mvccdb.Revision{})
				continue
			}
			if e.cut != nil {
				cut[e.rev], zeros.zeroed = string(e.cut), append(zeros.zeroed, nil)
			}
			isNext := e.rev == mvccdb.Revision{Main: previous.rev.Main, Sub: previous.rev.Sub + 1} || e.rev == mvccdb.Revision{Main: max(previous.rev.Main, compact, 1) + 1}
			if (odd[page] && page != e.page) || (!isNext && e.rev.Main > compact) {
				lose(mvccdb.Revision{})
			}
			if open != nil {
				in.holes, open = append(in.holes, hole{open.first, e.rev}), nil
			}
			e.file, previous, page = f, e.record, e.page
			in.records = append(in.records, e.record)
		}
		return nil
	})
	if odd[page] {
		lose(mvccdb.Revision{})
	}
	if open != nil {
		in.holes = append(in.holes, hole{open.first, endless()})
	}
	if zeros.lostPages() != nil {
		in.drop(cut)
	}
	return in, err
}

// drop turns records into holes.
func (in *intact) drop(keys map[mvccdb.Revision]string) {
	in.records = slices.DeleteFunc(in.records, func(r record) bool { return keys[r.rev] != "" })
	for rev, key := range keys {
		in.holes, in.cut = append(in.holes, hole{rev, mvccdb.Revision{Main: rev.Main, Sub: rev.Sub + 1}}), append(in.cut, key)
	}
	slices.SortFunc(in.holes, func(a, b hole) int { return a.end.Compare(b.end) })
}

// agreement compares the records of two files at the revisions that both have.
type agreement struct{ equal, different int }

func (a *agreement) add(own, other []record) {
	for len(own) > 0 && len(other) > 0 {
		switch order := own[0].rev.Compare(other[0].rev); {
		case order < 0:
			own = own[1:]
		case order > 0:
			other = other[1:]
		case own[0].equals(other[0]):
			a.equal, own = a.equal+1, own[1:]
		default:
			a.different, own = a.different+1, own[1:]
		}
	}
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
