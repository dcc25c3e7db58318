package snapshot

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// A Getter reads keys, as a client of etcd does.
type Getter func(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)

// CheckLiveKeys returns a repository.Loss if a save would find that most keys of the newest backup have vanished. It counts
// the keys of the cluster, and reads their names only if few are left.
func CheckLiveKeys(ctx context.Context, get Getter, v *repository.View, newest *repository.Backup) error {
	if !v.Facts(newest).MayBeWipedAt(0) {
		return nil
	}
	counted, err := get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return fmt.Errorf("count the keys: %w", err)
	}
	if !v.Facts(newest).MayBeWipedAt(counted.Count) {
		return nil
	}
	var (
		revision = counted.Header.GetRevision()
		pager    etcd.Pager
		scan     mvccdb.OriginScan
		older    int64
	)
	for {
		page, err := pager.Next(func(from, end string, limit int64) (*clientv3.GetResponse, error) {
			return get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithKeysOnly(), clientv3.WithRev(revision))
		})
		if err != nil {
			return fmt.Errorf("read the names of the keys: %w", err)
		}
		if len(page.Kvs) == 0 {
			return v.LossIn(newest, fingerprintOf(newest.ClusterID, scan.Oldest(revision), &mvccdb.State{}), older)
		}
		var batch mvccdb.Batch
		for _, kv := range page.Kvs {
			batch.Records = append(batch.Records, mvccdb.Record{
				Rev: mvccdb.Revision{Main: kv.ModRevision}, Key: kv.Key,
				CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
			})
			if kv.Lease == 0 && kv.CreateRevision <= newest.LatestRevision() {
				older++
			}
		}
		scan.Watch(&batch)
	}
}
