// Package repack writes the trees of an etcd database file anew, inside the same file, and
// changes the key bucket on the way. Each page is read once and written once, and the new
// pages replace those that were already read. bbolt needs more than twice as long to delete and
// add millions of records, and leaves pages that are half empty.
//
// There is no transaction: a file whose repacking fails or is interrupted is destroyed. Use
// this package only for a temporary copy.
package repack

import (
	"context"
	"encoding/binary"
	"io"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Options describes the changes of the key bucket.
type Options struct {
	// Used contains the pages that a scan of all buckets has reached. Other pages are overwritten.
	Used *mvccdb.PageSet
	// Keep is called once for each record, in order. It reports whether the record stays.
	Keep func() bool
	// Append is called after the last record. It passes more records to put, with ascending keys.
	Append func(put func(key, value []byte) error) error
}

// Size describes a repacked database, in bytes.
type Size struct {
	File  int64 // to which the caller truncates the file
	InUse int64 // without free pages
}

// metaPages is the number of pages with which every database begins.
const metaPages = 2

// Run repacks db, and writes to out, which must be the file of db. The database must have passed
// its check, so only one of its meta pages can be damaged.
func Run(ctx context.Context, db *mvccdb.DB, out io.WriterAt, opts Options) (Size, error) {
	p := &packer{Options: opts, inPlace: true, pages: newPageWriter(out, db.PageSize(), uint64(db.Size())/uint64(db.PageSize()))}
	for run := range db.Unreachable(opts.Used) {
		p.pages.free.release(run)
	}
	return p.pack(ctx, db)
}

// Copy writes db without its free pages to another, empty file.
func Copy(ctx context.Context, db *mvccdb.DB, out io.WriterAt) (Size, error) {
	p := &packer{pages: newPageWriter(out, db.PageSize(), metaPages)}
	p.Keep = func() bool { return true }
	p.Append = func(func(key, value []byte) error) error { return nil }
	return p.pack(ctx, db)
}

func (p *packer) pack(ctx context.Context, db *mvccdb.DB) (Size, error) {
	p.root = tree{pages: p.pages, flags: bucketElement}
	// A single worker gets the batches in order, and has read their pages before they are released.
	scan := mvccdb.Options{Workers: 1, Damage: mvccdb.IgnoreMetaDamage}
	err := mvccdb.Scan(ctx, db, scan, func(b *mvccdb.Batch) (struct{}, error) { return struct{}{}, p.addBatch(b) }, func(struct{}) error { return nil })
	if err != nil {
		return Size{}, err
	}
	if err := p.finishBucket(); err != nil {
		return Size{}, err
	}
	root := p.root.finish()
	if err := p.pages.flush(); err != nil {
		return Size{}, err
	}
	_, err = p.pages.out.WriteAt(db.MetaPages(root, p.pages.end), 0)
	pageSize := int64(db.PageSize())
	return Size{File: int64(p.pages.end) * pageSize, InUse: int64(metaPages+p.pages.used) * pageSize}, err
}

// packer writes one bucket after the other.
type packer struct {
	Options
	pages   *pageWriter
	inPlace bool   // pages writes to the file that is read
	root    tree   // contains the buckets
	bucket  *tree  // nil before the first bucket
	name    string // of bucket
}

func (p *packer) addBatch(b *mvccdb.Batch) error {
	if b.First {
		if err := p.finishBucket(); err != nil {
			return err
		}
		p.bucket, p.name = &tree{pages: p.pages}, b.Bucket
	}
	if p.inPlace {
		for _, leaf := range b.Leaves {
			p.pages.free.release(leaf)
		}
	}
	for _, e := range b.Elements {
		if b.Bucket != mvccdb.KeyBucket || p.Keep() {
			p.bucket.put(e.RawKey, e.RawValue)
		}
	}
	return p.pages.err
}

// finishBucket completes the current bucket, and adds it to the root.
func (p *packer) finishBucket() error {
	if p.bucket == nil {
		return nil
	}
	if p.name == mvccdb.KeyBucket {
		err := p.Append(func(key, value []byte) error {
			p.bucket.put(key, value)
			return p.pages.err
		})
		if err != nil {
			return err
		}
	}
	var entry [16]byte // the root page, and a sequence number that etcd never uses
	binary.NativeEndian.PutUint64(entry[:], p.bucket.finish())
	p.root.put([]byte(p.name), entry[:])
	return p.pages.err
}
