package continuation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// Restore describes a restore into a cluster of one member.
type Restore struct {
	DataDir   string
	ClusterID uint64 // the new one

	Replaced   uint64   // the cluster whose data this node had, 0 if there was none or it is unknown
	ReplacedDB string   // the database file of that data, or ""
	Continues  []string // the clusters that the operator has named

	BackupTime time.Time // when the restored backup, or the base of a moment, was taken; zero for other sources
	Now        time.Time // after all old members have stopped
}

// Record adds the claims to the restored database as one more revision, if there are any. It must run before the first start of
// etcd, when a waiting archiver takes its base at once. Until then, it can be repeated.
func Record(ctx context.Context, r Restore) error {
	var claims []timeline.Claim
	old := r.Continues
	if r.Replaced != 0 {
		claims = stored(ctx, r.ReplacedDB, r.Replaced) // a first try may have ended without a backup
		old = append([]string{output.ID(r.Replaced)}, old...)
	}
	for _, id := range old {
		claims = append(claims, timeline.Claim{ClusterID: id, Since: r.Now, Restored: r.BackupTime})
	}
	if ctx.Err() != nil || len(claims) == 0 {
		return context.Cause(ctx)
	}
	value, err := json.Marshal(tidy(r.ClusterID, claims))
	if err == nil {
		err = putOffline(datadir.ToBackendFileName(r.DataDir), keyOf(r.ClusterID), value)
	}
	if err != nil {
		return fmt.Errorf("record which cluster this one continues: %w", err)
	}
	return nil
}

// stored returns the claims in a database file, as far as it is readable: damage is often the reason for the restore.
func stored(ctx context.Context, path string, cluster uint64) (claims []timeline.Claim) {
	file, err := regular.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	db, err := mvccdb.Open(file, info.Size())
	if err != nil {
		return nil
	}
	keys := &keyspace.File{DB: db, Damage: func(*mvccdb.Damage) error { return nil }}
	_, _ = keys.Each(ctx, keyspace.Range{Prefix: keyOf(cluster), Exact: true}, func(r *keyspace.Record) (err error) {
		claims, err = decode(cluster, r.Value)
		return err
	})
	return claims
}

// putOffline creates a key in a database file, unless the last revision has done so.
func putOffline(path, key string, value []byte) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true, Timeout: time.Second, OpenFile: openExisting})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		keys, meta := tx.Bucket(schema.Key.Name()), tx.Bucket(schema.Meta.Name())
		if keys == nil || meta == nil {
			return fmt.Errorf("%s is not a database of etcd", path)
		}
		last, record := keys.Cursor().Last()
		var kv mvccpb.KeyValue
		if proto.Unmarshal(record, &kv) == nil && string(kv.Key) == key {
			return nil
		}
		next := int64(2) // an empty database has revision 1
		for _, raw := range [][]byte{last, meta.Get(schema.ScheduledCompactKeyName), meta.Get(schema.FinishedCompactKeyName)} {
			if rev, _, err := mvccdb.ParseRevision(raw); err == nil {
				next = max(next, rev.Main+1)
			}
		}
		record, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), Value: value, CreateRevision: next, ModRevision: next, Version: 1})
		if err != nil {
			return err
		}
		return keys.Put(mvcc.RevToBytes(mvcc.Revision{Main: next}, mvcc.NewRevBytes()), record)
	})
	return errors.Join(err, db.Close())
}

// openExisting opens a file, but no link: the folder belongs to the user of etcd.
func openExisting(path string, flag int, mode os.FileMode) (*os.File, error) {
	named, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, flag&^os.O_CREATE, mode)
	if err != nil {
		return nil, err
	}
	if opened, err := file.Stat(); err != nil || !named.Mode().IsRegular() || !os.SameFile(named, opened) {
		return nil, errors.Join(fmt.Errorf("%s is not a regular file", path), file.Close())
	}
	return file, nil
}
