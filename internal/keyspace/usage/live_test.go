package usage_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/keyspace/usage"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// cluster is a live cluster whose keys a test writes.
type cluster struct {
	*testing.T
	client *clientv3.Client
}

func newCluster(t *testing.T) cluster {
	return cluster{t, etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)}
}

func (c cluster) put(key, value string) int64 {
	c.Helper()
	resp, err := c.client.Put(c.Context(), key, value)
	if err != nil {
		c.Fatal(err)
	}
	return resp.Header.GetRevision()
}

func (c cluster) remove(key string) {
	c.Helper()
	if _, err := c.client.Delete(c.Context(), key); err != nil {
		c.Fatal(err)
	}
}

func (c cluster) compact(revision int64) {
	c.Helper()
	if _, err := c.client.Compact(c.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		c.Fatal(err)
	}
}

// snapshot returns the path of a snapshot.
func (c cluster) snapshot() string {
	c.Helper()
	stream, err := c.client.Snapshot(c.Context())
	if err != nil {
		c.Fatal(err)
	}
	content, err := io.ReadAll(stream)
	if err != nil {
		c.Fatal(err)
	}
	path := filepath.Join(c.TempDir(), "snapshot.db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		c.Fatal(err)
	}
	return path
}

// If the revisions of each key have the same size, and none was deleted, the estimate is exact.
func TestAClusterUsesWhatItsSnapshotUses(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	write := func(from, to int) (revision int64) {
		for i := from; i < to; i++ {
			c.put(fmt.Sprintf("/cluster-7/secrets/ns-%d/s", i%4), fmt.Sprintf("k8s\x00%d", i%4%3))
			revision = c.put(fmt.Sprintf("/app/%d", i%(5+from)), "0123456789")
		}
		return revision
	}
	opts := usage.Options{Writer: func(_ kube.Key, _, value []byte) ([]byte, int) { return value[4:], 1 }}
	compare := func(when string) *usage.Usage {
		fromFile, err := usage.Measure(t.Context(), open(t, c.snapshot()), opts)
		if err != nil {
			t.Fatal(err)
		}
		live, err := usage.MeasureLive(t.Context(), &keyspace.Cluster{Client: c.client}, opts)
		if err != nil {
			t.Fatal(err)
		}
		if live.First == 0 || live.First != live.Last {
			t.Errorf("%s: read revisions %d to %d, want one", when, live.First, live.Last)
		}
		live.First, live.Last = 0, 0
		if !reflect.DeepEqual(live, fromFile) {
			t.Errorf("%s: the cluster uses\n%+v, its snapshot\n%+v", when, live, fromFile)
		}
		return live
	}
	write(0, 10)
	compare("without a compaction")
	c.remove("/cluster-7/secrets/ns-1/s")
	write(10, 20)
	last := write(20, 30)
	write(30, 40) // with keys that did not exist at the compaction
	c.compact(last)
	u := compare("after a compaction")
	if !slices.Equal(u.Kubernetes, []string{"/cluster-7"}) || len(u.Namespaces) != 4 || len(u.Managers) != 3 || u.Total.ManagedBytes != 4 {
		t.Errorf("got %+v, want 4 namespaces and 3 managers below /cluster-7", u)
	}
}

// The older revisions of a key count with the size of the newest one, and deleted keys not at
// all.
func TestTheHistoryOfAClusterIsAnEstimate(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for i := range 5 {
		c.put("/k", strings.Repeat("x", 100*i))
	}
	c.put("/gone", "x")
	c.remove("/gone")
	u, err := usage.MeasureLive(t.Context(), &keyspace.Cluster{Client: c.client}, usage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if want := (usage.Use{Keys: 1, Bytes: 402, Revisions: 5, HistoryBytes: 4 * 402}); u.Total != want {
		t.Errorf("got %+v, want %+v", u.Total, want)
	}
}

// API servers compact every few minutes, and a large cluster takes longer to read.
func TestACompactionDoesNotEndTheMeasurement(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const keys, size = 400, 100 << 10
	name := func(i int) string { return fmt.Sprintf("/app/%03d", i) }
	for i := range keys {
		c.put(name(i), strings.Repeat("x", size-len(name(i))))
	}
	live := &keyspace.Cluster{Client: c.client}
	compactions := 0
	live.Throttle = func(context.Context, int) error { // after each part
		compactions++
		c.compact(c.put(name(keys-1), strings.Repeat("x", size-len(name(0)))))
		return nil
	}
	u, err := usage.MeasureLive(t.Context(), live, usage.Options{Top: keys})
	if err != nil {
		t.Fatal(err)
	}
	if compactions < 5 || u.First >= u.Last {
		t.Errorf("%d compactions, revisions %d to %d: want several", compactions, u.First, u.Last)
	}
	if want := (usage.Use{Keys: keys, Bytes: keys * size, Revisions: keys}); u.Total != want || len(u.Largest) != keys {
		t.Errorf("got %+v and %d keys, want %+v", u.Total, len(u.Largest), want)
	}
}

// The read of all keys finds the prefixes of Kubernetes on its way.
func TestAClusterIsMeasuredWithoutASearch(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	c := cluster{t, client}
	const users = 2000
	etcdtest.PutEach(t, client, users, "x", func(i int) string { return fmt.Sprintf("/app/users/%d/profile", i) })
	measure := func(prefix string, objects int, want ...string) (requests int) {
		cost.Take()
		u, err := usage.MeasureLive(t.Context(), &keyspace.Cluster{Client: client}, usage.Options{Prefix: prefix})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range u.Resources {
			objects -= r.Keys
		}
		if !slices.Equal(u.Kubernetes, want) || objects != 0 {
			t.Errorf("%q: got the prefixes %q and %+v, want %q", prefix, u.Kubernetes, u.Resources, want)
		}
		requests, _ = cost.Take()
		return requests
	}
	c.put("/registry/pods/a/b", "k8s\x00")
	if requests := measure("", 1, "/registry"); requests > 15 {
		t.Errorf("%d requests for %d directories", requests, users)
	}
	c.put("/own/a.io/widgets/w", "{}")
	c.put("/own/pods/a/b", "k8s\x00")
	c.put("/yaml/secrets/a/b", "apiVersion: v1\n")
	measure("", 4, "/own", "/registry", "/yaml")
	measure("/own/a.io/", 1, "/own")
	measure("/yam", 1, "/yaml")
}
