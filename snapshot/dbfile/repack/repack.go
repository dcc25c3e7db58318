// Package repack rewrites an etcd database without free pages, and changes the key
// bucket on the way. It writes each page once, in the order of the file. bbolt needs more than twice
// as long to delete and add millions of records, and leaves pages that are half empty.
package repack

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// metaPages is the number of pages with which every database begins.
const metaPages = 2

// Database is a new database that is not complete yet. Its methods append whole pages to their writers.
type Database struct {
	pages   *pageWriter
	later   []*node   // the leaves of each call of Prepend
	buckets []*bucket // in the order of their names
	keys    *bucket
}

type bucket struct {
	tree
	name string
}

// New begins a database with pages of this size in bytes.
func New(pageSize int) *Database {
	d := &Database{pages: &pageWriter{size: pageSize}}
	d.pages.next(metaPages * pageSize)
	return d
}

// Prepend adds records to the key bucket. Their keys ascend, and are lower than those of earlier calls.
func (d *Database) Prepend(out io.Writer, records iter.Seq2[[]byte, []byte]) error {
	d.pages.out = out
	t := tree{pages: d.pages, leaves: new(node)}
	for key, value := range records {
		t.put(key, value)
	}
	t.endLeaf()
	d.later = append(d.later, t.leaves)
	return d.pages.flush()
}

// Finish copies all buckets of an old database, whose records come before those of Prepend. keep is called once for each
// record of the key bucket, in order, and reports whether it stays. release is called with pages that are not read again.
// Damaged pages cause an error, except for one of the meta pages. Records are copied without a check.
//
// Finish returns the meta pages, with which the caller must overwrite the beginning of the file.
func (d *Database) Finish(ctx context.Context, out io.Writer, old *mvccdb.DB, keep func() bool, release func([]mvccdb.Run)) (meta []byte, err error) {
	d.pages.out = out
	// A single worker gets the batches in order.
	scan := mvccdb.Options{Workers: 1, Raw: true, Damage: mvccdb.IgnoreMetaDamage}
	err = mvccdb.Scan(ctx, old, scan, func(b *mvccdb.Batch) (struct{}, error) { return struct{}{}, d.addBatch(b, keep, release) }, func(struct{}) error { return nil })
	if err != nil {
		return nil, err
	}
	if d.keys == nil {
		return nil, errors.New("the database has no key bucket")
	}
	for _, leaves := range slices.Backward(d.later) {
		d.keys.adopt(leaves)
	}
	root := d.writeRoot()
	return old.MetaPages(root, d.pages.count, d.pages.size), d.pages.flush()
}

// Bucket is the name and the content of a bucket. The keys of its elements ascend.
type Bucket struct {
	Name     string
	Elements iter.Seq2[[]byte, []byte]
}

// Build writes a database that consists of these buckets, whose names ascend. It returns the meta pages like Finish.
func Build(out io.Writer, pageSize int, buckets []Bucket) (meta []byte, err error) {
	d := New(pageSize)
	d.pages.out = out
	for _, b := range buckets {
		to := &bucket{tree{pages: d.pages}, b.Name}
		d.buckets = append(d.buckets, to)
		for key, value := range b.Elements {
			to.put(key, value)
		}
	}
	root := d.writeRoot()
	return mvccdb.MetaPages(root, d.pages.count, pageSize, metaPages), d.pages.flush()
}

// writeRoot ends all buckets, and returns the page that lists them.
func (d *Database) writeRoot() uint64 {
	root := tree{pages: d.pages, flags: bucketElement}
	for _, b := range d.buckets {
		var entry [16]byte // the root page, and a sequence number that etcd never uses
		binary.NativeEndian.PutUint64(entry[:], b.finish())
		root.put([]byte(b.name), entry[:])
	}
	return root.finish()
}

func (d *Database) addBatch(b *mvccdb.Batch, keep func() bool, release func([]mvccdb.Run)) error {
	if b.First {
		d.buckets = append(d.buckets, &bucket{tree{pages: d.pages}, b.Bucket})
	}
	to := d.buckets[len(d.buckets)-1]
	if b.Bucket == mvccdb.KeyBucket {
		d.keys = to
	}
	release(b.Read)
	for _, e := range b.Elements {
		if to != d.keys || keep() {
			to.put(e.RawKey, e.RawValue)
		}
	}
	return d.pages.err
}
