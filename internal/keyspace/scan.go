package keyspace

import (
	"context"
	"iter"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Scan reads every stored revision of the keys of r in parts, as [File.History] does one by
// one. Several goroutines may call digest at the same time. Then add is called with the
// results, in the order of the revisions. A record is valid only until the next one.
func Scan[T any](ctx context.Context, f *File, r Range, digest func(iter.Seq[*Record]) T, add func(T) error) error {
	opts := f.options()
	opts.Revisions = r.Needed
	return mvccdb.Scan(ctx, f.DB, opts, func(b *mvccdb.Batch) (T, error) { return digest(r.records(b)), nil }, add)
}

// records returns the records of a batch that are in r.
func (r Range) records(b *mvccdb.Batch) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		var rec Record
		for i := range b.Records {
			stored := &b.Records[i]
			if !r.selects(stored) {
				continue
			}
			rec = *recordOf(stored)
			if !yield(&rec) {
				return
			}
		}
	}
}
