package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/bits"
	"os"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/sync/errgroup"

	"github.com/etcdkit/etcdkit/internal/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/repack"
)

// writeSurvivors writes the surviving records to out, and marks the revision as compacted. It also checks
// and deletes w.old. It does not sync out, because a later step does.
func (w *rewinder) writeSurvivors(ctx context.Context, out *copyFile) (_ *Rewound, err error) {
	w.keys = nil
	releaseTables(int(w.count))
	r := &Rewound{Revision: w.at, Newest: max(w.newest, w.at), Applied: int(w.inLog)}
	for _, word := range w.removed {
		r.Removed += bits.OnesCount64(word)
	}
	var meta []byte
	err = out.appendWith(func(pages *pieceWriter) (err error) {
		meta, err = w.writePages(ctx, pages)
		return err
	}, func(int64) {})
	if err != nil {
		return nil, err
	}
	if _, err := out.WriteAt(meta, 0); err != nil {
		return nil, err
	}
	if err := out.finish(out.size); err != nil {
		return nil, err
	}
	err = withDatabase(out.Name(), func(f *os.File, db *mvccdb.DB) (err error) {
		r.UnknownTTLs, err = w.unknownTTLs(ctx, db)
		return errors.Join(err, addEmptyFreelist(f, db))
	})
	if err != nil {
		return nil, err
	}
	db, err := openForChanges(out.Name(), w.opts.MmapSize)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	db.NoSync, db.NoGrowSync = true, true
	return r, db.Update(func(tx *bolt.Tx) error { return w.writeState(tx, w.opts) })
}

// writePages writes a database with the surviving records, and returns its meta pages. It checks and deletes w.old
// while it reads the log, which takes only one core.
func (w *rewinder) writePages(ctx context.Context, out io.Writer) (meta []byte, err error) {
	var packed *repack.Database
	err = withDatabase(w.old, func(f *os.File, db *mvccdb.DB) (err error) {
		packed, err = w.copyFromDatabase(ctx, f, db, out)
		return err
	})
	if err != nil {
		return nil, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return errors.Join(w.checkOld(), os.Remove(w.old)) })
	g.Go(func() error { return w.copyFromLog(ctx, packed) })
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return packed.Finish()
}

// copyFromDatabase begins a new database with the surviving records of db. It may destroy f, the file of db.
func (w *rewinder) copyFromDatabase(ctx context.Context, f *os.File, db *mvccdb.DB, out io.Writer) (*repack.Database, error) {
	next := w.inLog
	opts := repack.Options{Keep: func() bool {
		next++
		return next <= w.count && !w.isRemoved(next-1)
	}}
	// Releasing blocks is slow on many filesystems, so it is only done if the disk may become full.
	if free, err := freespace.Of(w.dir.stage); err != nil || int64(free) < 2*db.Size()+w.changes.size+walSpace {
		if err := w.checkOld(); err != nil {
			return nil, err
		}
		page := int64(db.PageSize())
		opts.Release = func(r mvccdb.Run) { releaseBlocks(f, int64(r.First)*page, int64(r.Count)*page) }
	}
	packed, err := repack.Copy(ctx, db, out, opts)
	if err == nil && next != w.count {
		err = fmt.Errorf("the copy of the database: %w", ErrChanged)
	}
	return packed, err
}

// copyFromLog appends the surviving records of the log.
func (s *survivors) copyFromLog(ctx context.Context, packed *repack.Database) error {
	var next uint32
	err := s.changes.readAgain(ctx, func(key, value []byte) error {
		if next++; next > s.inLog || s.isRemoved(next-1) {
			return nil
		}
		return packed.Append(key, value)
	})
	if err == nil && next != s.inLog {
		err = fmt.Errorf("the log: %w", ErrChanged)
	}
	return err
}

// addEmptyFreelist lets bbolt open a database without searching it for free pages.
func addEmptyFreelist(f *os.File, db *mvccdb.DB) error {
	patches, err := db.Freelist(nil)
	if err != nil {
		return err
	}
	return writeFreelist(f, patches)
}

// writeState marks the revision as compacted, and creates the leases that keys need and that
// the database lacks. Without its lease, a key would never expire.
func (s *survivors) writeState(tx *bolt.Tx, opts Options) error {
	leases, err := tx.CreateBucketIfNotExists(schema.Lease.Name())
	if err != nil {
		return err
	}
	guess := opts.UnknownLeaseTTL
	if guess <= 0 {
		guess = DefaultLeaseTTL
	}
	w := &boltWriter{tx: tx}
	// bbolt splits pages only at the commit, so adding keys in another order takes quadratic time.
	for _, id := range slices.Compact(slices.Sorted(maps.Values(s.leases))) {
		if leases.Get(binary.BigEndian.AppendUint64(nil, uint64(id))) != nil {
			continue
		}
		ttl := s.changes.ttls[id]
		if ttl == 0 {
			ttl = max(1, int64(guess/time.Second))
		}
		schema.MustUnsafePutLease(w, &leasepb.Lease{ID: id, TTL: ttl})
	}
	if !s.whole {
		mvcc.UnsafeSetScheduledCompact(w, s.at)
		mvcc.UnsafeSetFinishedCompact(w, s.at)
	}
	return w.err
}
