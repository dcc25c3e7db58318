package mvccdb

import (
	"cmp"
	"context"
	"math"
	"slices"
)

// RevisionRange is a range of main revisions. It includes both ends.
type RevisionRange struct{ First, Last int64 }

// LastRecord returns the newest record of the key bucket, or nil if the bucket is empty.
func (db *DB) LastRecord(ctx context.Context) (last *Record, err error) {
	lastPage := Options{Buckets: []string{KeyBucket}, Revisions: []RevisionRange{{math.MaxInt64, math.MaxInt64}}, Workers: 1, Damage: IgnoreMetaDamage}
	err = Scan(ctx, db, lastPage, func(b *Batch) (struct{}, error) {
		if n := len(b.Records); n > 0 {
			last = new(b.Records[n-1])
			last.Element, last.Key, last.Value = Element{}, slices.Clone(last.Key), slices.Clone(last.Value) // a batch is reused
		}
		return struct{}{}, nil
	}, func(struct{}) error { return nil })
	return last, err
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
