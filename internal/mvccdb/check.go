package mvccdb

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"
)

// Trailer is the state of the SHA-256 at the end of a snapshot.
type Trailer int

// States of a trailer.
const (
	TrailerNone      Trailer = iota // the file has no trailer, like the database of a data directory
	TrailerUnchecked                // the file has a trailer, but SkipTrailer was set
	TrailerGood                     // the SHA-256 matches
	TrailerBad                      // the SHA-256 does not match
)

// CheckOptions are the options of Check.
type CheckOptions struct {
	Workers     int  // number of goroutines; 0 selects one per core
	SkipTrailer bool // do not compute the SHA-256 of the database
	MaxDamage   int  // maximum length of Report.Damage; 0 selects 100
	Keys        int  // expected number of keys, 0 if unknown; it makes the check faster
	GrowFast    bool // see Keys.GrowFast
	Progress    func(done, total int64)
	// Watch, if set, is called with every batch, by several goroutines at the
	// same time.
	Watch func(*Batch)
	// Collect, if set, is called like Watch. The functions that it returns are then called one
	// after the other, in the order of the batches. An error ends the check.
	Collect func(*Batch) func() error
	// Distinct promises that the database is compacted at its last revision, so that no key has two records. The check
	// then needs no table of the keys.
	Distinct bool
	// Reached, if set, gets the pages that the trees contain.
	Reached *PageSet
}

const (
	defaultMaxDamage = 100
	keptRuns         = 64 // maximum length of Report.Free
)

// Report is the result of Check.
type Report struct {
	FileSize  int64
	Size      int64  // size of all pages in bytes, like in the status of etcdutl
	PageSize  int    // in bytes
	Pages     uint64 // number of all pages
	FreePages uint64 // number of pages that no tree contains
	Free      []Run  // the first free pages
	TxID      uint64 // number of the last transaction

	Trailer Trailer
	SHA256  [sha256.Size]byte // SHA-256 of the database, zero with SkipTrailer

	State       State
	Revision    int64    // the current revision
	First, Last Revision // the oldest and the newest stored revision
	Revisions   int
	Tombstones  int
	LiveKeys    int // number of keys that clients can see
	LiveRecords int // like in the status of etcdutl, which also counts the empty key that a restore with a bumped revision adds
	HashKV      HashKV
	Hash        uint32 // hash of all buckets, like in the status of etcdutl
	Buckets     []BucketInfo

	Damage      []*Damage // the first faults
	DamageCount int       // number of all faults
	Warnings    []*Damage // the first faults that do not hinder etcd, see Damage.Warning
}

// BucketInfo describes the size of a bucket.
type BucketInfo struct {
	Name     string
	Elements int
	Bytes    int64 // size of the keys and values
	Pages    int   // number of leaf pages, including overflow pages
}

// Good reports whether the check found no damage.
func (r *Report) Good() bool { return r.DamageCount == 0 && r.Trailer != TrailerBad }

// SpareMetaDamage returns the damage of a meta page if the rest of the file is
// undamaged, else nil. A database has two meta pages and can be opened with
// either one.
func (r *Report) SpareMetaDamage() *Damage {
	if r.DamageCount != 1 || IgnoreMetaDamage(r.Damage[0]) != nil {
		return nil
	}
	return r.Damage[0]
}

// Check reads the complete file once, and returns a report. It returns an error
// only if the file cannot be read. The report contains all damage.
func (db *DB) Check(ctx context.Context, opts CheckOptions) (*Report, error) {
	c := &checker{db: db, opts: opts, reached: cmp.Or(opts.Reached, new(PageSet))}
	if c.opts.MaxDamage == 0 {
		c.opts.MaxDamage = defaultMaxDamage
	}
	r := &c.report
	r.FileSize, r.Pages, r.PageSize, r.TxID = db.file, db.meta.pages, db.PageSize(), db.meta.txid
	r.Size = int64(r.Pages) * int64(r.PageSize)

	g, ctx := errgroup.WithContext(ctx)
	if !opts.SkipTrailer {
		g.Go(func() error { return c.checkTrailer(ctx) })
	} else if db.hasTrailer() {
		r.Trailer = TrailerUnchecked
	}
	g.Go(func() error { return c.scan(ctx) })
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if err := c.finish(); err != nil {
		return nil, err
	}
	return r, nil
}

// checker creates a report.
type checker struct {
	db      *DB
	opts    CheckOptions
	report  Report
	reached *PageSet
	history *history
	hash    segment
}

// damage adds a fault to the report.
func (c *checker) damage(d *Damage) error {
	if c.report.DamageCount < c.opts.MaxDamage {
		c.report.Damage = append(c.report.Damage, d)
	}
	c.report.DamageCount++
	return nil
}

func (c *checker) warn(d *Damage) {
	if len(c.report.Warnings) < c.opts.MaxDamage {
		c.report.Warnings = append(c.report.Warnings, d)
	}
}

func (c *checker) scan(ctx context.Context) error {
	// The scan needs the state before it begins. It finds damage of the small
	// buckets again, so such damage is ignored here.
	state, err := c.db.State(ctx)
	if _, damaged := err.(*Damage); err != nil && !damaged { //nolint:errorlint // eachElement does not wrap it
		return err
	}
	c.report.State = *state
	c.history = newHistory(state.CompactRevision(), 0)
	c.history.trackVersions()
	c.history.distinct, c.history.keys.GrowFast = c.opts.Distinct, c.opts.GrowFast
	c.history.keys.Reserve(c.opts.Keys)
	opts := Options{Workers: c.opts.Workers, Damage: c.damage, Warning: c.warn, Reached: c.reached, Progress: c.opts.Progress}
	if err := Scan(ctx, c.db, opts, c.digest, c.addDigest); err != nil {
		return err
	}
	for _, d := range state.Damage {
		_ = c.damage(d)
	}
	return nil
}

// batchDigest is the contribution of one batch to the report.
type batchDigest struct {
	BucketInfo
	first   bool
	hash    segment
	history *digest
	collect func() error // nil without CheckOptions.Collect
}

// digest computes the digest of a batch. Several goroutines call it at the same
// time.
func (c *checker) digest(b *Batch) (*batchDigest, error) {
	if c.opts.Watch != nil {
		c.opts.Watch(b)
	}
	d := &batchDigest{Name: b.Bucket, Elements: len(b.Elements), Pages: b.Pages, first: b.First}
	if c.opts.Collect != nil {
		d.collect = c.opts.Collect(b)
	}
	if b.First {
		d.hash.add([]byte(b.Bucket))
	}
	for _, e := range b.Elements {
		d.Bytes += int64(len(e.RawKey) + len(e.RawValue))
	}
	if b.Bucket == KeyBucket {
		var err error
		d.history, err = c.history.digest(b)
		if err != nil {
			return nil, err
		}
		if d.history.recent.len == d.Bytes { // the history has hashed the same bytes
			d.hash.join(d.history.recent)
			return d, nil
		}
	}
	for _, e := range b.Elements {
		d.hash.add(e.RawKey)
		d.hash.add(e.RawValue)
	}
	return d, nil
}

// addDigest adds the digest of the next batch.
func (c *checker) addDigest(d *batchDigest) error {
	if d.collect != nil {
		if err := d.collect(); err != nil {
			return err
		}
	}
	c.hash.join(d.hash)
	if d.first {
		c.report.Buckets = append(c.report.Buckets, BucketInfo{Name: d.Name})
	}
	b := &c.report.Buckets[len(c.report.Buckets)-1]
	b.Elements += d.Elements
	b.Bytes += d.Bytes
	b.Pages += d.Pages
	if d.history == nil {
		return nil
	}
	return c.history.addDigest(d.history)
}

// finish completes the report after the scan.
func (c *checker) finish() error {
	r, h := &c.report, c.history
	r.Revision, r.First, r.Last = h.current(), h.first, h.last
	r.Revisions, r.Tombstones = h.revisions, h.tombstones
	r.LiveKeys = h.liveKeys()
	r.LiveRecords = h.live
	r.HashKV, r.Hash = h.hashKV(), c.hash.crc
	if h.gap != nil {
		c.warn(h.gap)
	}
	for run := range c.db.Unreachable(c.reached) {
		if run.First < r.Pages {
			run.Count = min(run.Count, r.Pages-run.First)
			r.FreePages += run.Count
			if len(r.Free) < keptRuns {
				r.Free = append(r.Free, run)
			}
		}
	}
	wrong, err := c.db.freelistDamage(c.reached)
	if err != nil {
		return err
	}
	names := make([]string, len(r.Buckets))
	for i, b := range r.Buckets {
		names[i] = b.Name
	}
	for _, d := range append(wrong, bucketDamage(names, r.DamageCount > 0)...) {
		_ = c.damage(d)
	}
	if h.broken != nil && r.DamageCount == 0 && len(r.Warnings) == 0 { // another fault may be the cause
		_ = c.damage(h.broken)
	}
	return nil
}

// checkTrailer computes the SHA-256 of the database, and compares it with the
// trailer.
func (c *checker) checkTrailer(ctx context.Context) error {
	sum, err := c.db.sum(ctx)
	if err != nil {
		return err
	}
	c.report.SHA256 = sum
	if !c.db.hasTrailer() {
		return nil
	}
	var want [sha256.Size]byte
	if err := c.db.readAt(want[:], c.db.size); err != nil {
		return fmt.Errorf("read the trailing SHA-256: %w", err)
	}
	c.report.Trailer = TrailerGood
	if sum != want {
		c.report.Trailer = TrailerBad
	}
	return nil
}

// CheckTrailer compares the SHA-256 at the end of the file with the database, and checks nothing else.
func CheckTrailer(ctx context.Context, db *DB) (Trailer, error) {
	if !db.hasTrailer() {
		return TrailerNone, nil
	}
	c := &checker{db: db}
	err := c.checkTrailer(ctx)
	return c.report.Trailer, err
}

// sum returns the SHA-256 of the database.
func (db *DB) sum(ctx context.Context) (sum [sha256.Size]byte, err error) {
	const piece = 128 << 10 // bytes; fits into the processor's cache
	h := sha256.New()
	buf := make([]byte, min(piece, db.size))
	for at := int64(0); at < db.size; at += piece {
		if ctx.Err() != nil {
			return sum, context.Cause(ctx)
		}
		b := buf[:min(piece, db.size-at)]
		if n, err := db.r.ReadAt(b, at); n < len(b) {
			if err == nil || err == io.EOF { // ReadAt may return either at the end of the file
				err = io.ErrUnexpectedEOF
			}
			return sum, fmt.Errorf("read byte %d: %w", at+int64(n), err)
		}
		h.Write(b)
	}
	return [sha256.Size]byte(h.Sum(nil)), nil
}
