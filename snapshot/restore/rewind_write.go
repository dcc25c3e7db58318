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
	"go.etcd.io/etcd/server/v3/storage/wal"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// writeFromLog writes the surviving records of a part of the log.
func (w *rewinder) writeFromLog(part records) error {
	if err := w.packed.Prepend(w.out, part); err != nil {
		return fmt.Errorf("write the database: %w", err)
	}
	return nil
}

// writeSurvivors completes w.out with the surviving records of the copy, and marks the revision as compacted. It does
// not sync the file, because a later step does.
func (w *rewinder) writeSurvivors(ctx context.Context, old *mvccdb.DB) (_ *Rewound, err error) {
	w.keys = nil
	releaseTables(int(w.count))
	r := &Rewound{Revision: w.at, Newest: max(w.old.Revision, w.at), Applied: int(w.inLog), Removed: w.removedCount()}
	out, meta := w.out, []byte(nil)
	err = appendWith(out, func(pages *pieceWriter) (err error) {
		meta, err = w.copyFromDatabase(ctx, old, pages)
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
		r.UnknownTTLs, err = w.unknownTTLs(ctx, db, &w.old.State)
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
	return r, db.Update(func(tx *bolt.Tx) error { return w.writeState(tx) })
}

// copyFromDatabase writes the surviving records of the copy, and returns the new meta pages.
func (w *rewinder) copyFromDatabase(ctx context.Context, db *mvccdb.DB, out io.Writer) (meta []byte, err error) {
	release := w.temp.beginRelease(db.PageSize(), mayBecomeFull(w.dir.stage, w.old.Size))
	next := w.inLog
	meta, err = w.packed.Finish(ctx, out, db, func() bool {
		next++
		return next <= w.count && !w.isRemoved(next-1)
	}, release)
	if err == nil && next != w.count {
		err = fmt.Errorf("the copy of the database: %w", ErrChanged)
	} else if errors.Is(err, ErrChanged) {
		err = fmt.Errorf("%s: %w", w.src.Name, err)
	}
	return meta, err
}

// mayBecomeFull reports whether a folder lacks room for a second database of this size, whose pages may be less full.
func mayBecomeFull(dir string, size int64) bool {
	free, err := freespace.Of(dir, freespace.Ordinary)
	return err != nil || free < 2*size+2*wal.SegmentSizeBytes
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
func (w *rewinder) writeState(tx *bolt.Tx) error {
	leases, err := tx.CreateBucketIfNotExists(schema.Lease.Name())
	if err != nil {
		return err
	}
	guess := w.opts.UnknownLeaseTTL
	if guess <= 0 {
		guess = DefaultLeaseTTL
	}
	uses := w.leaseUses(&w.old.State)
	out := &boltWriter{tx: tx}
	// bbolt splits pages only at the commit, so adding keys in another order takes quadratic time.
	for _, id := range slices.Sorted(maps.Keys(uses)) {
		ttl, stored := w.ttls[id], new(leasepb.Lease)
		raw := leases.Get(binary.BigEndian.AppendUint64(nil, uint64(id)))
		if raw != nil && ((proto.Unmarshal(raw, stored) == nil && stored.GetTTL() == ttl) || uses[id].fromSnapshot) {
			if stored.GetRemainingTTL() == 0 || w.at == w.old.Revision {
				continue
			}
			ttl = stored.GetTTL() // the checkpoint is from another moment, and would end the lease too early
		}
		if ttl == 0 && w.locks[id] {
			ttl = lockTTL
		} else if ttl == 0 {
			ttl = max(1, int64(guess/time.Second))
		}
		schema.MustUnsafePutLease(out, &leasepb.Lease{ID: id, TTL: ttl})
	}
	if !w.whole {
		mvcc.UnsafeSetScheduledCompact(out, w.at)
		mvcc.UnsafeSetFinishedCompact(out, w.at)
	}
	return errors.Join(out.err, w.dropOldAlarms(tx))
}

// dropOldAlarms removes the alarms of the snapshot if the log shows that they were disarmed: each alarm refuses every put.
// It keeps them if one is CORRUPT, because the snapshot may then contain the wrong data.
func (w *rewinder) dropOldAlarms(tx *bolt.Tx) error {
	alarms := w.old.State.Alarms
	if !w.logHasPut || len(alarms) == 0 || slices.ContainsFunc(alarms, func(a mvccdb.Alarm) bool { return a.Type != "NOSPACE" }) {
		return nil
	}
	if err := tx.DeleteBucket(schema.Alarm.Name()); err != nil {
		return err
	}
	_, err := tx.CreateBucket(schema.Alarm.Name())
	return err
}
