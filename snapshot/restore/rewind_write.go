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
	"path/filepath"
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

// rewrite writes the surviving records of the database file old and of the log to out, marks the
// revision as compacted, and deletes old. It does not sync out, because a later step does.
func (s *survivors) rewrite(ctx context.Context, old string, out *copyFile, opts Options) (_ *Rewound, err error) {
	s.keys = nil
	releaseTables(int(s.count))
	r := &Rewound{Revision: s.at, Applied: int(s.inLog)}
	var meta []byte
	err = out.appendWith(func(w *pieceWriter) error {
		var packed *repack.Database
		err := withDatabase(old, func(f *os.File, db *mvccdb.DB) (err error) {
			if r.UnknownTTLs, err = s.unknownTTLs(ctx, db); err == nil {
				packed, err = s.copyFromDatabase(ctx, f, db, w)
			}
			return err
		})
		if err := errors.Join(err, os.Remove(old)); err != nil {
			return err
		}
		if err := s.copyFromLog(ctx, packed); err != nil {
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
	if err := withDatabase(out.Name(), addEmptyFreelist); err != nil {
		return nil, err
	}
	db, err := openForChanges(out.Name(), opts.MmapSize)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	db.NoSync, db.NoGrowSync = true, true
	for _, word := range s.removed {
		r.Removed += bits.OnesCount64(word)
	}
	return r, db.Update(func(tx *bolt.Tx) error { return s.writeState(tx, opts) })
}

// copyFromDatabase begins a new database with the surviving records of db. It may destroy f, the file of db.
func (s *survivors) copyFromDatabase(ctx context.Context, f *os.File, db *mvccdb.DB, out io.Writer) (*repack.Database, error) {
	next := s.inLog
	opts := repack.Options{Keep: func() bool {
		next++
		return next <= s.count && !s.isRemoved(next-1)
	}}
	// Releasing blocks is slow on many filesystems, so it is only done if the disk may become full.
	if free, err := freespace.Of(filepath.Dir(f.Name())); err != nil || int64(free) < 2*db.Size()+walSpace {
		page := int64(db.PageSize())
		opts.Release = func(r mvccdb.Run) { releaseBlocks(f, int64(r.First)*page, int64(r.Count)*page) }
	}
	packed, err := repack.Copy(ctx, db, out, opts)
	if err == nil && next != s.count {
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
