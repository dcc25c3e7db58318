package mvccdb

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// RevisionRange is a range of main revisions. It includes both ends.
type RevisionRange struct{ First, Last int64 }

// Readable returns the revisions at which a client could read: from the last compaction to the current revision.
// It reads only the small buckets and the last page of the key bucket.
func (db *DB) Readable(ctx context.Context) (RevisionRange, error) {
	state, err := db.State(ctx)
	if err != nil {
		return RevisionRange{}, err
	}
	oldest := max(1, state.CompactRevision())
	readable := RevisionRange{oldest, oldest}
	err = db.eachOnLastPage(ctx, func(r *Record) { readable.Last = max(readable.Last, r.Rev.Main) })
	return readable, err
}

// LastRecord returns the newest record of the key bucket, or nil if the bucket is empty.
func (db *DB) LastRecord(ctx context.Context) (last *Record, err error) {
	err = db.eachOnLastPage(ctx, func(r *Record) {
		last = new(*r)
		last.Element, last.Key, last.Value = Element{}, slices.Clone(r.Key), slices.Clone(r.Value) // a batch is reused
	})
	return last, err
}

func (db *DB) eachOnLastPage(ctx context.Context, fn func(*Record)) error {
	lastPage := Options{Buckets: []string{KeyBucket}, Revisions: []RevisionRange{{math.MaxInt64, math.MaxInt64}}, Workers: 1, Damage: IgnoreMetaDamage}
	return Scan(ctx, db, lastPage, func(b *Batch) (struct{}, error) {
		for i := range b.Records {
			fn(&b.Records[i])
		}
		return struct{}{}, nil
	}, func(struct{}) error { return nil })
}

// overlap reports whether one of the ranges, which are in ascending order, may have a
// revision between two keys of the key bucket. A key that is nil or damaged has no limit.
func overlap(ranges []RevisionRange, lower, upper []byte) bool {
	first, last := int64(0), int64(math.MaxInt64)
	if rev, _, err := ParseRevision(lower); err == nil {
		first = rev.Main
	}
	if rev, _, err := ParseRevision(upper); err == nil {
		last = rev.Main // another change of this revision may be below upper
	}
	i, _ := slices.BinarySearchFunc(ranges, first, func(r RevisionRange, first int64) int { return cmp.Compare(r.Last, first) })
	return i < len(ranges) && ranges[i].First <= last
}
