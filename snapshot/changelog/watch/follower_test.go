package watch_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

const (
	cluster = "00000000000000aa"
	run     = "0123abcd"
)

func fail(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// logged is a log that a Follower writes.
type logged struct {
	changelog.Log
	t      *testing.T
	client *clientv3.Client
	mu     sync.Mutex
	last   int64 // the last stored revision
}

// begin returns a log that begins after a snapshot.
func begin(t *testing.T, c *clientv3.Client, base []byte) (*logged, watch.Position) {
	t.Helper()
	status, err := c.Status(t.Context(), c.Endpoints()[0])
	fail(t, err)
	l := &logged{t: t, client: c, Repository: store.NewFolder(t.TempDir()), ClusterID: hexID(status.Header.GetClusterId()), Lineage: "l"}
	db, err := mvccdb.Open(bytes.NewReader(base), int64(len(base)))
	fail(t, err)
	state, err := db.State(t.Context())
	fail(t, err)
	revision := max(1, state.CompactRevision())
	last, err := db.LastRecord(t.Context())
	fail(t, err)
	if last != nil {
		revision = max(revision, last.Rev.Main)
	}
	return l, watch.Position{ClusterID: l.ClusterID, Lineage: l.Lineage, First: revision + 1}
}

// follow runs a Follower while fn writes, until the last revision is stored.
func (l *logged) follow(at watch.Position, fn func()) (watch.Position, error) {
	l.t.Helper()
	l.last = 0
	f := watch.Follower{
		Client: l.client, Codec: codec.Codec{Compression: "zstd"}, Writer: changelog.Writer{Run: run}, Now: time.Now,
		Interval: 20 * time.Millisecond, MaxBytes: 1000,
		Store: func(ctx context.Context, m *changelog.Manifest, data []byte) error {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.last = m.Last
			return m.Store(ctx, l.Repository, bytes.NewReader(data))
		},
	}
	ctx, cancel := context.WithCancel(l.t.Context())
	defer cancel()
	type result struct {
		end watch.Position
		err error
	}
	done := make(chan result, 1)
	go func() {
		end, err := f.Follow(ctx, at)
		done <- result{end, err}
	}()
	fn()
	now, err := l.client.Get(ctx, "a")
	fail(l.t, err)
	etcdtest.Until(l.t, "the last change in the log", func(context.Context) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.last >= now.Header.GetRevision() || len(done) > 0
	})
	cancel()
	r := <-done
	return r.end, r.err
}

// A cluster is followed, also after a pause, and each of its revisions can be restored.
func TestEveryRevisionOfAFollowedClusterIsRestored(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	c := etcdtest.Client(t, servers.Endpoints()...)
	random, seen := rand.New(rand.NewPCG(9, 9)), snapshottest.Ledger{}
	seen.MustWrite(t, c, random, 10)
	base := snapshottest.Take(t, c)
	clear(seen)
	log, at := begin(t, c, base)
	for range 2 {
		var err error
		at, err = log.follow(at, func() { seen.MustWrite(t, c, random, 30) })
		if err != nil {
			t.Fatal(err)
		}
		seen.MustWrite(t, c, random, 10) // while no follower runs
	}
	if _, err := log.follow(at, func() { seen.MustWrite(t, c, random, 1) }); err != nil {
		t.Fatal(err)
	}
	revisions := make([]int64, 0, len(seen))
	for rev := range seen {
		revisions = append(revisions, rev)
	}
	slices.Sort(revisions)
	for i := 0; i < len(revisions); i += 9 {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision = revisions[i]
		src := snapshottest.Source(base)
		src.Changes = &log.Log
		r, err := restore.Run(t.Context(), src, opts)
		fail(t, err)
		if got := snapshottest.ContentOf(t, r.DataDir); got != seen[revisions[i]] || r.Rewound.UnknownLeases > 0 {
			t.Errorf("revision %d: %+v\n%s\nwant\n%s", revisions[i], r.Rewound, got, seen[revisions[i]])
		}
	}
	segments, err := log.Segments(t.Context(), at.First-1, changelog.End)
	if err != nil || len(segments) == 0 || segments[len(segments)-1].RaftOffset == nil {
		t.Errorf("segments %v, %v; want some, with an offset", segments, err)
	}
}

// A cluster that was replaced by an older snapshot of itself keeps its URL and its ID, and may
// have reached a higher revision again. A watch of the client library continues silently.
func TestARestoredClusterDoesNotContinueTheLog(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	c := etcdtest.Client(t, servers.Endpoints()...)
	put := func(n int) {
		for range n {
			_, err := c.Put(t.Context(), "a", "b")
			fail(t, err)
		}
	}
	put(5)
	base := snapshottest.Take(t, c)
	log, at := begin(t, c, base)
	end, err := log.follow(at, func() { put(10) })
	fail(t, err)

	m := servers.Members[0]
	m.Kill()
	fail(t, os.RemoveAll(m.DataDir))
	opts := snapshottest.MemberOf(servers, 0)
	opts.Token = filepath.Dir(m.DataDir) // that of the old cluster
	snapshottest.Restore(t, base, opts)
	m.Start()
	c = etcdtest.Client(t, servers.Endpoints()...)
	log.client = c
	status, err := c.Status(t.Context(), c.Endpoints()[0])
	fail(t, err)
	if id := hexID(status.Header.GetClusterId()); id != log.ClusterID {
		t.Fatalf("the restored cluster has ID %s, want %s", id, log.ClusterID)
	}
	if _, err := log.follow(end, func() {}); !errors.Is(err, watch.ErrHistory) {
		t.Errorf("at an earlier revision: %v, want ErrHistory", err)
	}
	put(20) // every transaction has the same revision and version as before
	if _, err := log.follow(end, func() {}); !errors.Is(err, watch.ErrHistory) {
		t.Errorf("at a later revision: %v, want ErrHistory", err)
	}
}

// After a pause, etcd sends many changes in one message. gRPC refuses it above 4 MiB by default.
func TestALargeMessageIsReceived(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	log, at := begin(t, c, snapshottest.Take(t, c))
	for range 6 {
		_, err := c.Put(t.Context(), "a", string(make([]byte, 1<<20)))
		fail(t, err)
	}
	if end, err := log.follow(at, func() {}); err != nil || end.First != at.First+6 {
		t.Errorf("the log continues at revision %d, %v; want %d", end.First, err, at.First+6)
	}
}

// A busy member may show a revision before it counts the log entry as applied.
func TestAnEntryThatIsBeingAppliedIsNoOtherHistory(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	put := func() {
		_, err := c.Put(t.Context(), "a", "b")
		fail(t, err)
	}
	log, at := begin(t, c, snapshottest.Take(t, c))
	end, err := log.follow(at, put)
	fail(t, err)
	*end.RaftOffset++
	if _, err := log.follow(end, put); err != nil {
		t.Error(err)
	}
}

// If the end of the log is compacted, nothing proves that the cluster continues it.
func TestACompactedEndIsAGap(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	seen, random := snapshottest.Ledger{}, rand.New(rand.NewPCG(1, 1))
	seen.MustWrite(t, c, random, 5)
	log, at := begin(t, c, snapshottest.Take(t, c))
	seen.MustWrite(t, c, random, 20)
	now, err := c.Get(t.Context(), "a")
	fail(t, err)
	_, err = c.Compact(t.Context(), now.Header.GetRevision())
	fail(t, err)
	if _, err := log.follow(at, func() {}); !errors.Is(err, watch.ErrCompacted) {
		t.Errorf("%v, want ErrCompacted", err)
	}
}

// hexID formats an ID like a manifest.
func hexID(id uint64) string { return fmt.Sprintf("%016x", id) }

// divert returns a client that sends its watches, and the requests with a text in their method, to another endpoint.
func divert(t *testing.T, own, other, text string) *clientv3.Client {
	t.Helper()
	to := etcdtest.Client(t, other).ActiveConnection()
	streams := func(ctx context.Context, d *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		return to.NewStream(ctx, d, method, opts...)
	}
	requests := func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.Contains(method, text) {
			cc = to
		}
		return invoke(ctx, method, in, out, cc, opts...)
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{own}, DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(streams), grpc.WithChainUnaryInterceptor(requests)},
	})
	fail(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// A load balancer can send the watch to another cluster or member than the requests that check the history.
func TestAWatchOfAnotherClusterOrMemberIsRefused(t *testing.T) {
	t.Parallel()
	members := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2}).Endpoints()
	foreign := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0]
	own := etcdtest.Client(t, members[0])
	log, at := begin(t, own, snapshottest.Take(t, own))
	etcdtest.Fill(t, own, "own/", 1, 1)
	etcdtest.Fill(t, etcdtest.Client(t, foreign), "other/", 1, 1)
	for _, tc := range []struct{ other, method, want string }{
		{foreign, "Watch", "instead of cluster"},
		{members[1], "Watch", "different members"},
		{members[1], "Range", "different members"},
	} {
		log.client = divert(t, members[0], tc.other, tc.method)
		if end, err := log.follow(at, func() {}); !strings.Contains(fmt.Sprint(err), tc.want) || end.First != at.First {
			t.Errorf("%+v: the log continues at revision %d, %v; want %d", tc, end.First, err, at.First)
		}
	}
}

// A watch of a process that was paused receives old changes. The first response shows how many there are.
func TestAWatchThatIsTooFarBehindEnds(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	_, at := begin(t, c, snapshottest.Take(t, c))
	snapshottest.Ledger{}.MustWrite(t, c, rand.New(rand.NewPCG(1, 1)), 20)
	f := watch.Follower{
		Client: c, Now: time.Now, MaxBacklog: 5, UpTo: at.First,
		Store: func(context.Context, *changelog.Manifest, []byte) error { return nil },
	}
	if end, err := f.Follow(t.Context(), at); !errors.Is(err, watch.ErrBacklog) || end.First != at.First {
		t.Errorf("the log continues at revision %d, %v; want %d and ErrBacklog", end.First, err, at.First)
	}
}
