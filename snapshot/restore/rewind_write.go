package restore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/repack"
)

// rewrite removes all records from the database in out that do not survive, adds those of
// the log that do, and marks the revision as compacted. It does not sync the file, because a
// later step does.
func (s *survivors) rewrite(ctx context.Context, out *overwriter, opts Options) (_ *Rewound, err error) {
	path := out.Name()
	s.keys = nil
	releaseTables(int(s.count))
	if err := withDatabase(path, func(_ *os.File, db *mvccdb.DB) error { return s.repack(ctx, out, db) }); err != nil {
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
	r := &Rewound{Revision: s.at, Applied: int(s.count) - s.inFile}
	for _, word := range s.removed {
		r.Removed += bits.OnesCount64(word)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		r.UnknownLeases, err = s.writeState(tx, opts)
		return err
	})
	return r, err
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
	return f.Truncate(size)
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
// the database lacks. It returns the number of leases with an unknown time to live. Without
// its lease, a key would never expire.
func (s *survivors) writeState(tx *bolt.Tx, opts Options) (unknown int, err error) {
	leases, err := tx.CreateBucketIfNotExists(schema.Lease.Name())
	if err != nil {
		return 0, err
	}
	guess := opts.UnknownLeaseTTL
	if guess <= 0 {
		guess = DefaultLeaseTTL
	}
	w := &boltWriter{tx: tx}
	for _, id := range s.leases {
		if leases.Get(binary.BigEndian.AppendUint64(nil, uint64(id))) != nil {
			continue
		}
		ttl := s.changes.ttls[id]
		if ttl == 0 {
			ttl = max(1, int64(guess/time.Second))
			unknown++
		}
		schema.MustUnsafePutLease(w, &leasepb.Lease{ID: id, TTL: ttl})
	}
	if !s.whole {
		mvcc.UnsafeSetScheduledCompact(w, s.at)
		mvcc.UnsafeSetFinishedCompact(w, s.at)
	}
	return unknown, w.err
}
