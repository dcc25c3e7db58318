package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdkit/etcdkit/internal/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/repack"
)

// writeSurvivors writes the surviving records to out, and marks the revision as compacted. It does
// not sync out, because a later step does.
func (w *rewinder) writeSurvivors(ctx context.Context, out *copyFile) (_ *Rewound, err error) {
	w.keys = nil
	releaseTables(int(w.count))
	r := &Rewound{Revision: w.at, Newest: max(w.old.Revision, w.at), Applied: int(w.inLog), Removed: w.removedCount()}
	var meta []byte
	err = out.appendWith(func(pages *pieceWriter) error {
		packed, err := w.copyFromDatabase(ctx, out.File, pages)
		if err != nil {
			return err
		}
		if err := w.copyFromLog(ctx, packed); err != nil {
			return err
		}
		meta, err = packed.Finish()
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

// copyFromDatabase begins a new database with the surviving records of the file that out overwrites.
func (w *rewinder) copyFromDatabase(ctx context.Context, old *os.File, out io.Writer) (_ *repack.Database, err error) {
	spare, err := createCopy(old.Name() + ".old")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, spare.Close(), os.Remove(spare.Name())) }()
	files := repack.Files{Old: old, InUse: &w.inUse, Spare: spare.File}
	if mayBecomeFull(w.dir.stage, w.old.Size) { // releasing blocks is slow on many filesystems
		files.Release = releaseBlocks
	}
	next := w.inLog
	packed, err := repack.Overwrite(ctx, files, out, func() bool {
		next++
		return next <= w.count && !w.isRemoved(next-1)
	})
	if err == nil && next != w.count {
		err = fmt.Errorf("the copy of the database: %w", ErrChanged)
	}
	return packed, err
}

// mayBecomeFull reports whether a folder lacks room for the saved pages of a database of this size, and for new
// pages that are less full than the old ones.
func mayBecomeFull(dir string, size int64) bool {
	free, err := freespace.Of(dir)
	return err != nil || int64(free) < 2*size+walSpace
}

// copyFromLog appends the surviving records of the log.
func (s *survivors) copyFromLog(ctx context.Context, packed *repack.Database) error {
	var next uint32
	err := s.changes.readAgain(ctx, func(key, value []byte) error {
		if next++; s.isRemovedFromLog(next - 1) {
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
