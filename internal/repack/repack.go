// Package repack rewrites an etcd database without free pages, and changes the key
// bucket on the way. It writes each page once, in the order of the file. bbolt needs more than twice
// as long to delete and add millions of records, and leaves pages that are half empty.
package repack

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// metaPages is the number of pages with which every database begins.
const metaPages = 2

// Database is a new database that is not complete yet.
type Database struct {
	old     *mvccdb.DB
	pages   *pageWriter
	buckets []*bucket // in the order of their names
	keys    *bucket
}

type bucket struct {
	tree
	name string
}

// copyBuckets writes the pages of all buckets to out. It calls release with the leaves that it has read.
func copyBuckets(ctx context.Context, old *mvccdb.DB, out io.Writer, keep func() bool, release func(mvccdb.Run)) (*Database, error) {
	d := &Database{old: old, pages: &pageWriter{out: out, size: old.PageSize()}}
	d.pages.next(metaPages * old.PageSize())
	// A single worker gets the batches in order.
	scan := mvccdb.Options{Workers: 1, Damage: mvccdb.IgnoreMetaDamage}
	err := mvccdb.Scan(ctx, old, scan, func(b *mvccdb.Batch) (struct{}, error) { return struct{}{}, d.addBatch(b, keep, release) }, func(struct{}) error { return nil })
	if err == nil && d.keys == nil {
		err = errors.New("the database has no key bucket")
	}
	return d, err
}

func (d *Database) addBatch(b *mvccdb.Batch, keep func() bool, release func(mvccdb.Run)) error {
	if b.First {
		d.buckets = append(d.buckets, &bucket{tree{pages: d.pages}, b.Bucket})
	}
	to := d.buckets[len(d.buckets)-1]
	if b.Bucket == mvccdb.KeyBucket {
		d.keys = to
	}
	for _, leaves := range b.Leaves {
		release(leaves)
	}
	for _, e := range b.Elements {
		if to != d.keys || keep() {
			to.put(e.RawKey, e.RawValue)
		}
	}
	return d.pages.err
}

// Append adds a record to the key bucket. Its key must be higher than all others.
func (d *Database) Append(key, value []byte) error {
	d.keys.put(key, value)
	return d.pages.err
}

// Finish writes the remaining pages. It returns the meta pages, with which the caller must overwrite
// the beginning of the file.
func (d *Database) Finish() (meta []byte, err error) {
	root := tree{pages: d.pages, flags: bucketElement}
	for _, b := range d.buckets {
		var entry [16]byte // the root page, and a sequence number that etcd never uses
		binary.NativeEndian.PutUint64(entry[:], b.finish())
		root.put([]byte(b.name), entry[:])
	}
	rootPage := root.finish()
	return d.old.MetaPages(rootPage, d.pages.count), d.pages.flush()
}
