package snapshottest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Ledger contains what Get returned at each revision while a cluster was live.
type Ledger map[int64]string

// Write makes a change at random, and stores what Get returns after it. It returns an error if the cluster
// does not answer; the change may then have been made or not.
func (l Ledger) Write(ctx context.Context, c *clientv3.Client, random *rand.Rand, lease clientv3.LeaseID) error {
	key := func() string { return fmt.Sprintf("k/%d", random.IntN(9)) }
	ops := []clientv3.Op{clientv3.OpPut(key(), fmt.Sprint(random.Uint32()))}
	switch random.IntN(4) {
	case 0: // one key changes twice in this transaction
		ops = []clientv3.Op{clientv3.OpDelete("k/", clientv3.WithPrefix()), clientv3.OpPut("a", "a"), clientv3.OpPut("b", "b", clientv3.WithLease(lease))}
	case 1: // deleting a missing key would write no revision, for which a test may wait
		k := key()
		exists := []clientv3.Cmp{clientv3.Compare(clientv3.Version(k), ">", 0)}
		ops = []clientv3.Op{clientv3.OpTxn(exists, []clientv3.Op{clientv3.OpDelete(k)}, ops)}
	case 2:
		ops = []clientv3.Op{clientv3.OpPut(key(), "leased", clientv3.WithLease(lease))}
	}
	r, err := c.Txn(ctx).Then(ops...).Commit()
	if err != nil {
		return err
	}
	return l.Record(ctx, c, r.Header.Revision)
}

// Record stores what Get returns at a revision.
func (l Ledger) Record(ctx context.Context, c *clientv3.Client, revision int64) error {
	kvs, err := c.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(revision))
	if err != nil {
		return err
	}
	var all strings.Builder
	for _, kv := range kvs.Kvs {
		fmt.Fprintln(&all, string(kv.Key), string(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	l[revision] = all.String()
	return nil
}

// ContentOf returns the keys of a restored member like a Ledger.
func ContentOf(t testing.TB, dataDir string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dataDir, "member", "snap", "db"))
	if err != nil {
		t.Fatal(err)
	}
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	_, err = (&keyspace.File{DB: db}).Each(t.Context(), keyspace.Range{}, func(r *keyspace.Record) error {
		fmt.Fprintln(&all, string(r.Key), string(r.Value), r.CreateRevision, r.ModRevision, r.Version, r.Lease)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// MustWrite makes n changes at random, some of them with a new lease.
func (l Ledger) MustWrite(t testing.TB, c *clientv3.Client, random *rand.Rand, n int) {
	t.Helper()
	lease, err := c.Grant(t.Context(), 3600)
	for ; err == nil && n > 0; n-- {
		err = l.Write(t.Context(), c, random, lease.ID)
	}
	if err != nil {
		t.Fatal(err)
	}
}
