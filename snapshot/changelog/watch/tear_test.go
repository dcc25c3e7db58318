package watch_test

import (
	"context"
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// etcd sends 1,000 old revisions every 100 ms. The cluster is compacted at the revision with which a response begins.
// The guard cannot recognize a live watch that falls behind by exactly one revision.
func TestACompactionNeverTearsATransaction(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ before, after int }{"the first response": {0, 0}, "a later one": {1000, 3}, "the newest revision": {1000, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
			put := func(n int) {
				for range n {
					_, err := c.Put(t.Context(), "a", "")
					fail(t, err)
				}
			}
			_, at := begin(t, c, snapshottest.Take(t, c))
			put(tc.before)
			txn, err := c.Txn(t.Context()).Then(clientv3.OpPut("z", ""), clientv3.OpDelete("y", clientv3.WithFromKey()), clientv3.OpPut("b", "")).Commit()
			fail(t, err)
			put(tc.after)
			revision := txn.Header.GetRevision()
			compact := func() {
				_, err := c.Compact(t.Context(), revision, clientv3.WithCompactPhysical())
				fail(t, err)
			}
			if tc.before == 0 {
				compact()
			}
			f := watch.Follower{Client: c, Writer: changelog.Writer{Run: run}, Now: time.Now, MaxBytes: 1, UpTo: revision}
			f.Store = func(_ context.Context, m *changelog.Manifest, _ []byte) error {
				if m.First == at.First && tc.before > 0 {
					compact()
				}
				if m.First == revision && m.Events != 3 {
					t.Errorf("the transaction has %d of 3 changes", m.Events)
				}
				return nil
			}
			if _, err := f.Follow(t.Context(), at); !errors.Is(err, watch.ErrCompacted) { // on a busy machine, the compaction can be too late
				fail(t, err)
			}
		})
	}
}
