package ondisk

import (
	"bytes"
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
)

// MissingWrite returns the revision of the last write in the data of this node if a cluster lacks it. It returns 0 if the
// cluster has it, or if that cannot be told, as after a compaction.
//
// Neither the cluster ID nor the revision tells. A member that was behind, and has started with --force-new-cluster, keeps
// the ID, and uses the same revisions for other writes.
func (f Files) MissingWrite(ctx context.Context, client continuation.Getter, timeout time.Duration) (revision int64) {
	var last *mvccdb.Record
	f.data().ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		if len(damaged.Trees) > 0 {
			last, _ = damaged.Trees[0].LastRecord(ctx) // damaged data tells nothing
		}
	})
	if last == nil {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	then, err := client.Get(ctx, string(last.Key), clientv3.WithRev(last.Rev.Main))
	if etcd.Is(err, rpctypes.ErrFutureRev) || (err == nil && !agrees(last, then)) {
		return last.Rev.Main
	}
	return 0
}

// agrees reports whether a key was read as a record has left it.
func agrees(record *mvccdb.Record, read *clientv3.GetResponse) bool {
	if len(read.Kvs) == 0 || record.Tombstone {
		return len(read.Kvs) == 0 && record.Tombstone
	}
	return read.Kvs[0].ModRevision == record.Rev.Main && bytes.Equal(read.Kvs[0].Value, record.Value)
}
