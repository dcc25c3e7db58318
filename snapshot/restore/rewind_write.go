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

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/repack"
	"github.com/etcdkit/etcdkit/internal/scratch"
)

// rewrite removes all records from the database in out that do not survive, adds those of
// the log that do, and marks the revision as compacted. It does not sync the file, because a
// later step does.
func (s *survivors) rewrite(ctx context.Context, out *overwriter, opts Options) (_ *Rewound, err error) {
	path := out.Name()
	s.keys = nil
	releaseTables(int(s.count))
	r := &Rewound{Revision: s.at, Applied: int(s.count) - s.inFile}
	err = withDatabase(path, func(_ *os.File, db *mvccdb.DB) (err error) {
		if r.UnknownTTLs, err = s.unknownTTLs(ctx, db); err != nil {
			return err
		}
		return s.repack(ctx, out, db)
	})
	if err != nil {
		return nil, err
	}
	if err := withDatabase(path, addEmptyFreelist); err != nil {
		return nil, err
	}
	db, err := openForChanges(path, opts.MmapSize)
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

// repack replaces the records in f, the file of db, with those that survive.
func (s *survivors) repack(ctx context.Context, f *overwriter, db *mvccdb.DB) error {
	var number uint32 // of the next record
	survives := func() bool {
		number++
		return number <= s.count && !s.isRemoved(number-1)
	}
	appendLog := func(put func(key, value []byte) error) error {
		return s.changes.readAgain(ctx, func(key, value []byte) error {
			if !survives() {
				return nil
			}
			return put(key, value)
		})
	}
	size, err := repack.Run(ctx, db, f, repack.Options{Used: &s.pages, Keep: survives, Append: appendLog})
	if err != nil {
		return err
	}
	if number != s.count {
		return fmt.Errorf("the number of revisions changed from %d to %d", s.count, number)
	}
	if err := f.Truncate(size.File); err != nil || s.whole || !isWasteful(size, db.Size()) {
		return err
	}
	return withDatabase(f.Name(), func(f *os.File, db *mvccdb.DB) error { return dropFreePages(ctx, f, db) })
}

// isWasteful reports whether the free pages of a repacked database are worth a second pass. They count
// toward etcd's quota, and a file grows if large values do not fit between its old pages.
func isWasteful(size repack.Size, before int64) bool {
	mostlyFree := size.InUse <= size.File/4
	grewInVain := size.File > before && size.InUse <= before/10*9
	return mostlyFree || grewInVain
}

// dropFreePages defragments f, the file of db. It leaves f as it is if the disk has no room for a
// temporary copy.
func dropFreePages(ctx context.Context, f *os.File, db *mvccdb.DB) (err error) {
	dense, err := scratch.NewFile(filepath.Dir(f.Name()), "dense-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dense.Close()) }()
	size, err := repack.Copy(ctx, db, dense)
	if err != nil {
		return context.Cause(ctx) // f is still complete, and is checked later
	}
	if err := f.Truncate(size.File); err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(dense, 0, size.File))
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
