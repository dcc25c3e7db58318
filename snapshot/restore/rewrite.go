package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

// rewriteDatabase writes the new members, the revision and the index of the log
// to the database. It uses two transactions, because the second can use the
// pages that the first has freed, so the file rarely grows. It does not use
// etcd's backend, which maps the complete file into memory.
func (m *newMember) rewriteDatabase(path string, cl *membership.RaftCluster, r *Restored) error {
	db, err := openForChanges(path, m.mmapSize)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error { return m.replaceMembers(tx, cl) })
	if err == nil {
		err = db.Update(func(tx *bolt.Tx) error { return writeRevision(tx, r, uint64(len(cl.MemberIDs()))) })
	}
	return errors.Join(err, db.Close())
}

// openForChanges opens the copied database.
func openForChanges(path string, mmapSize uint64) (*bolt.DB, error) {
	const lockWait = 10 * time.Second
	db, err := bolt.Open(path, 0o600, &bolt.Options{
		NoFreelistSync: true, FreelistType: bolt.FreelistArrayType, InitialMmapSize: int(mmapSize), Timeout: lockWait,
	})
	if err != nil {
		return nil, fmt.Errorf("open the database: %w", err)
	}
	return db, nil
}

// writeRevision writes the new revision, and the index and term of the last log
// entry.
func writeRevision(tx *bolt.Tx, r *Restored, commit uint64) error {
	w := &boltWriter{tx: tx}
	w.bump(r)
	schema.UnsafeUpdateConsistentIndexForce(w, commit, firstTerm)
	if w.err != nil {
		return fmt.Errorf("write the revision: %w", w.err)
	}
	return nil
}

// bump writes the new revision.
func (w *boltWriter) bump(r *Restored) {
	if r.BumpedBy > 0 {
		key := mvcc.RevToBytes(mvcc.Revision{Main: r.Revision}, mvcc.NewRevBytes())
		w.UnsafePut(schema.Key, key, []byte{})
	}
	if r.Compacted {
		mvcc.UnsafeSetScheduledCompact(w, r.Revision)
	}
}

// replaceMembers removes the old members and writes the new ones.
func (m *newMember) replaceMembers(tx *bolt.Tx, cl *membership.RaftCluster) error {
	err := clearBucket(tx, schema.Members)
	err = errors.Join(err, clearBucket(tx, schema.MembersRemoved))
	if err == nil {
		_, err = tx.CreateBucketIfNotExists(schema.Cluster.Name())
	}
	w := &boltWriter{tx: tx, err: err}
	for _, member := range cl.Members() {
		value, err := json.Marshal(member)
		if err != nil {
			return fmt.Errorf("write member %s: %w", member.ID, err)
		}
		w.UnsafePut(schema.Members, schema.BackendMemberKey(member.ID), value)
		m.log.Info("added member", zap.Stringer("cluster-id", cl.ID()), zap.Stringer("added-peer-id", member.ID),
			zap.Strings("added-peer-peer-urls", member.PeerURLs))
	}
	if w.err != nil {
		return fmt.Errorf("replace the members: %w", w.err)
	}
	return nil
}

// clearBucket removes all keys from a bucket, and creates the bucket if it does
// not exist.
func clearBucket(tx *bolt.Tx, b backend.Bucket) error {
	bucket, err := tx.CreateBucketIfNotExists(b.Name())
	if err != nil {
		return err
	}
	cursor := bucket.Cursor()
	for key, _ := cursor.First(); key != nil; key, _ = cursor.First() {
		if err := cursor.Delete(); err != nil {
			return err
		}
	}
	return nil
}

// boltWriter lets etcd's functions write to a transaction of bbolt. It stores the
// first error in err, because these functions return none.
type boltWriter struct {
	backend.UnsafeReadWriter // nil; its methods are never called
	tx                       *bolt.Tx
	err                      error
}

// UnsafePut stores a value in a bucket, and creates the bucket if it does not
// exist.
func (w *boltWriter) UnsafePut(bucket backend.Bucket, key, value []byte) {
	b, err := w.tx.CreateBucketIfNotExists(bucket.Name())
	if err == nil {
		err = b.Put(key, value)
	}
	if w.err == nil {
		w.err = err
	}
}
