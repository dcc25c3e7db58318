package embedded_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestObserveTellsOfEverySyncAndCommit(t *testing.T) {
	need.FirstTier(t)
	cluster, err := embedded.Start(t.Context(), embedded.Options{Dir: t.TempDir(), Fsync: true})
	if err != nil {
		t.Fatal(err)
	}
	syncs, syncErr := embedded.Observe(embedded.WALSyncs)
	commits, commitErr := embedded.Observe(embedded.Commits)
	if err := errors.Join(syncErr, commitErr); err != nil {
		t.Fatal(errors.Join(err, cluster.Close()))
	}
	total := func(timings *embedded.Timings) (sum time.Duration) {
		timings.Poll(func(took time.Duration) { sum += took })
		return sum
	}
	c := client(t, cluster.Endpoints()...)
	for range 10 { // one after the other, so that each is synced by itself
		if _, err := c.Put(t.Context(), "a", "1"); err != nil {
			t.Fatal(err)
		}
		if total(syncs) <= 0 {
			t.Error("a put took no sync")
		}
	}
	if err := cluster.Close(); err != nil {
		t.Fatal(err)
	}
	if total(commits) <= 0 {
		t.Error("no commit was told, and closing the database is one")
	}
}
