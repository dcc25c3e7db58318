package mvccdb

import (
	"bytes"
	"context"
	"slices"
)

// elements are the copied elements of a batch.
type elements struct {
	bucket string
	list   []Element
}

// eachElement calls fn for every element of the given buckets, which should be
// small, in the order of their keys. Buckets that do not exist count as empty.
// fn may store its arguments. Damage outside these buckets is ignored.
func (db *DB) eachElement(ctx context.Context, buckets []string, fn func(bucket string, e Element) error) error {
	opts := Options{Buckets: buckets, Workers: 1, Damage: func(d *Damage) error {
		if d.Page <= 1 || d.Page == NoPage || (d.Bucket != "" && !slices.Contains(buckets, d.Bucket)) {
			return nil // damage of the file or of another bucket
		}
		return d
	}}
	return Scan(ctx, db, opts, copyElements, func(e elements) error {
		for _, el := range e.list {
			if err := fn(e.bucket, el); err != nil {
				return err
			}
		}
		return nil
	})
}

func copyElements(b *Batch) (elements, error) {
	list := make([]Element, len(b.Elements))
	for i, e := range b.Elements {
		e.RawKey, e.RawValue = bytes.Clone(e.RawKey), bytes.Clone(e.RawValue)
		list[i] = e
	}
	return elements{b.Bucket, list}, nil
}
