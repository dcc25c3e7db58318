package restore_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// changeAtRandom writes, deletes and leases a few keys. It returns all revisions.
func changeAtRandom(t *testing.T, c *clientv3.Client, seed uint64, n int) (revisions []int64) {
	t.Helper()
	ctx, random := t.Context(), rand.New(rand.NewPCG(seed, 0))
	key := func() string { return fmt.Sprintf("k/%d", random.IntN(12)) }
	lease, err := c.Grant(ctx, 3600)
	fail(t, err)
	for i := range n {
		var ops []clientv3.Op
		switch random.IntN(5) {
		case 0:
			ops = append(ops, clientv3.OpDelete(key()))
		case 1:
			ops = append(ops, clientv3.OpDelete("k/1", clientv3.WithPrefix()), clientv3.OpPut("k/0", "after"))
		case 2:
			ops = append(ops, clientv3.OpPut(key(), "leased", clientv3.WithLease(lease.ID)))
		default:
			ops = append(ops, clientv3.OpPut(key(), fmt.Sprint(i)))
		}
		r, err := c.Txn(ctx).Then(ops...).Commit()
		fail(t, err)
		if all := len(revisions); all == 0 || revisions[all-1] != r.Header.Revision {
			revisions = append(revisions, r.Header.Revision)
		}
	}
	return revisions
}

// stateAt returns all keys at a revision as text, with their revisions, versions and leases.
func stateAt(t *testing.T, c *clientv3.Client, rev int64) string {
	t.Helper()
	r, err := c.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithRev(rev))
	fail(t, err)
	return textOf(t, r.Kvs)
}

func textOf(t *testing.T, kvs []*mvccpb.KeyValue) string {
	t.Helper()
	var all strings.Builder
	for _, kv := range kvs {
		b, err := proto.MarshalOptions{Deterministic: true}.Marshal(kv)
		fail(t, err)
		fmt.Fprintf(&all, "%q\n", b)
	}
	return all.String()
}

// A restore to revision N has the HashKV of the live cluster after a compaction at exactly N.
// The hash is read from a snapshot of the cluster, because etcd itself returns the one that it
// computed before the compaction.
func TestARestoreToARevisionIsWhatACompactionLeaves(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	c := etcdtest.Client(t, cluster.Endpoints()...)
	revisions := changeAtRandom(t, c, 1, 120)
	b := snapshottest.Take(t, c)
	for i := 0; i < len(revisions); i += 5 {
		rev := revisions[i]
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision = rev
		r := snapshottest.Restore(t, b, opts)
		_, err := c.Compact(t.Context(), rev, clientv3.WithCompactPhysical())
		fail(t, err)
		compacted := snapshottest.Take(t, c)
		db, err := mvccdb.Open(bytes.NewReader(compacted), int64(len(compacted)))
		fail(t, err)
		live, err := db.HashKV(t.Context(), rev, mvccdb.Options{})
		fail(t, err)
		if r.Report.HashKV != live || live.CompactRevision != rev {
			t.Errorf("revision %d: restored with %+v, but the live cluster has %+v", rev, r.Report.HashKV, live)
		}
		keys, err := c.Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithRev(rev), clientv3.WithCountOnly())
		fail(t, err)
		if int64(r.Report.LiveKeys) != keys.Count {
			t.Errorf("revision %d: restored %d keys, but the live cluster has %d", rev, r.Report.LiveKeys, keys.Count)
		}
		if want := storedUpTo(t, db, rev); r.Report.Revisions != want {
			t.Errorf("revision %d: %d changes are stored, but the live cluster has %d", rev, r.Report.Revisions, want)
		}
	}
}

// storedUpTo returns the number of stored changes up to a revision.
func storedUpTo(t *testing.T, db *mvccdb.DB, rev int64) (n int) {
	t.Helper()
	fail(t, mvccdb.Scan(t.Context(), db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}}, func(b *mvccdb.Batch) (int, error) {
		some := 0
		for i := range b.Records {
			if b.Records[i].Rev.Main <= rev {
				some++
			}
		}
		return some, nil
	}, func(some int) error {
		n += some
		return nil
	}))
	return n
}

// The restored member serves what a Get at the revision returned, also if the lease of a key
// was revoked afterwards. It has the HashKV of the live member after a compaction.
func TestAMemberOfAnEarlierRevisionServesItsKeys(t *testing.T) {
	t.Parallel()
	from := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	c := etcdtest.Client(t, from.Endpoints()...)
	revisions := changeAtRandom(t, c, 2, 40)
	gone, err := c.Grant(t.Context(), 3600)
	fail(t, err)
	put, err := c.Put(t.Context(), "k/gone", "v", clientv3.WithLease(gone.ID))
	fail(t, err)
	rev := put.Header.Revision
	want := stateAt(t, c, rev)
	_, err = c.Revoke(t.Context(), gone.ID)
	fail(t, err)
	changeAtRandom(t, c, 3, 20)

	servers := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	opts := snapshottest.MemberOf(servers, 0)
	opts.ToRevision, opts.UnknownLeaseTTL = rev, 20*time.Minute
	r := snapshottest.Restore(t, snapshottest.Take(t, c), opts)
	if r.Rewound.UnknownLeases != 1 || r.Rewound.Revision != rev || r.Rewound.Newest <= rev || r.Rewound.Removed < len(revisions)/2 {
		t.Errorf("%+v, want revision %d and one unknown lease", r.Rewound, rev)
	}
	servers.Start()
	restored := etcdtest.Client(t, servers.Endpoints()...)
	if got := stateAt(t, restored, 0); got != want {
		t.Errorf("the restored member has\n%s\nwant\n%s", got, want)
	}
	ttl, err := restored.TimeToLive(t.Context(), gone.ID, clientv3.WithAttachedKeys())
	if err != nil || ttl.GrantedTTL != 1200 || len(ttl.Keys) != 1 {
		t.Errorf("the revoked lease: %+v, %v; want 1200 s and its key", ttl, err)
	}
	if _, err := restored.Get(t.Context(), "k", clientv3.WithRev(rev-1)); err == nil {
		t.Errorf("revision %d is not compacted", rev-1)
	}
	_, err = c.Compact(t.Context(), rev, clientv3.WithCompactPhysical())
	fail(t, err)
	from.Members[0].Stop() // it forgets the hash from before the compaction
	from.Members[0].Start()
	live, err := c.HashKV(t.Context(), from.Endpoints()[0], rev)
	fail(t, err)
	got, err := restored.HashKV(t.Context(), servers.Endpoints()[0], 0)
	if err != nil || got.Hash != live.Hash || got.HashRevision != rev || got.CompactRevision != live.CompactRevision {
		t.Errorf("HashKV %+v, %v; the live member has %+v", got, err, live)
	}
}

func TestARevisionOutsideTheSourceIsRefused(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes() // revisions up to 294
	for rev, want := range map[int64]error{1 << 40: keyspace.ErrFuture, 295: keyspace.ErrFuture, 294: nil} {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision = rev
		_, err := restore.Run(t.Context(), snapshottest.Source(b), opts)
		if !errors.Is(err, want) {
			t.Errorf("revision %d: %v, want %v", rev, err, want)
		}
		if _, planned := restore.Plan(t.Context(), snapshottest.Source(b), opts); !errors.Is(planned, want) {
			t.Errorf("plan of revision %d: %v, want %v", rev, planned, want)
		}
	}
}

// Clients may know all revisions of the source, so a bump that ends at one of them is useless.
func TestABumpMustPassTheNewestRevision(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes() // revisions up to 294
	for by, good := range map[uint64]bool{0: true, 1: false, 4: false, 5: true} {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision, opts.Bump = 290, restore.Bump{By: by, Compacted: by > 0}
		_, err := restore.Run(t.Context(), snapshottest.Source(b), opts)
		_, planned := restore.Plan(t.Context(), snapshottest.Source(b), opts)
		if (err == nil) != good || (planned == nil) != good {
			t.Errorf("a bump by %d: restore %v, plan %v; want success %t", by, err, planned, good)
		}
	}
}

// Members that are restored to different revisions must not form one cluster.
func TestTheTokenDependsOnTheRevision(t *testing.T) {
	t.Parallel()
	b, tokens := snapshottest.Kubernetes(), []string{}
	for _, rev := range []int64{0, 293, 294} {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision = rev
		facts, err := restore.Plan(t.Context(), snapshottest.Source(b), opts)
		fail(t, err)
		if r := snapshottest.Restore(t, b, opts); r.Token != facts.Token {
			t.Errorf("revision %d: token %s, but the plan has %s", rev, r.Token, facts.Token)
		}
		tokens = append(tokens, facts.Token)
	}
	slices.Sort(tokens)
	if len(slices.Compact(tokens)) != 3 {
		t.Errorf("tokens %v, want three different ones", tokens)
	}
}

// Free pages count toward the quota. A restore to the moment before a flood must not be as large as the flood.
func TestLongARestoreBeforeAFloodIsSmall(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	c := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	etcdtest.Fill(t, c, "large/", 1, 1<<20)
	etcdtest.Fill(t, c, "small/", 100, 1000)
	want := snapshottest.Restore(t, snapshottest.Take(t, c), snapshottest.Single(filepath.Join(t.TempDir(), "d")))
	etcdtest.Fill(t, c, "flood/", 6000, 1000)
	opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
	opts.ToRevision = want.Revision
	got := snapshottest.Restore(t, snapshottest.Take(t, c), opts)
	if got.Report.FreePages > 10 {
		t.Errorf("%d free pages in %d bytes", got.Report.FreePages, got.Report.Size)
	}
	if snapshottest.ContentOf(t, got.DataDir) != snapshottest.ContentOf(t, want.DataDir) {
		t.Error("the keys differ from those before the flood")
	}
}
