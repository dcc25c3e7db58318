package snapshot_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/test/support/need"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// live makes random changes that create revisions or compact them.
func live(ctx context.Context, c *clientv3.Client, r *rand.Rand) error {
	key := func() string { return fmt.Sprintf("/life/%03d", r.IntN(300)) }
	var err error
	switch n := r.IntN(100); {
	case n < 60:
		_, err = c.Put(ctx, key(), fmt.Sprint(r.Int64()))
	case n < 80:
		_, err = c.Delete(ctx, key())
	case n < 90:
		_, err = c.Txn(ctx).Then(clientv3.OpPut("/txn/a"+key(), "x"), clientv3.OpPut("/txn/b"+key(), "y"), clientv3.OpDelete(key())).Commit()
	case n < 96:
		_, err = c.Grant(ctx, 1000)
	default:
		var resp *clientv3.GetResponse
		resp, err = c.Get(ctx, "x")
		if err == nil {
			_, _ = c.Compact(ctx, resp.Header.Revision-int64(r.IntN(50))) // which may be compacted already
		}
	}
	return err
}

// However busy a cluster is, and whichever member serves, all of its backups have one
// lineage.
func TestLongABusyClusterStaysOneHistory(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	c := etcdtest.Start(t, embedded.Options{Members: 3})
	repos := []store.Store{store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())}
	ctx, stop := context.WithCancel(t.Context())
	var changes atomic.Int64
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i := range 3 {
		client := etcdtest.Client(t, c.Endpoints()[i])
		writers.Go(func() {
			r := rand.New(rand.NewPCG(7, uint64(i)))
			for ctx.Err() == nil {
				if live(ctx, client, r) == nil { // an election on a busy machine fails some
					changes.Add(1)
				}
			}
		})
	}
	etcdtest.Until(t, "changes", func(context.Context) bool { return changes.Load() > 0 })
	for round := range 24 {
		opts := snapshot.SaveOptions{}
		if round%2 == 1 {
			opts.Recipients = recipients(t) // only the fingerprint and the log can be compared
		}
		saved, err := snapshot.Save(t.Context(), source(c.Endpoints()[round/2%3]), repos[round%2], opts)
		if err != nil {
			t.Fatal(err)
		}
		for _, warning := range saved.Warnings {
			if saved.Manifest.Unproven == "" {
				t.Errorf("round %d at revision %d: %s", round, saved.Manifest.Revision, warning)
			}
		}
		if round%2 == 0 && saved.Manifest.Unproven != "" {
			t.Errorf("round %d at revision %d is unproven", round, saved.Manifest.Revision)
		}
	}
}
