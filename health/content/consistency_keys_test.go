package content_test

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// addRevision writes a revision that no other member has into a stopped member's database.
func addRevision(t *testing.T, dataDir, key string) {
	t.Helper()
	updateKeys(t, dataDir, func(bucket *bolt.Bucket) error {
		last, _ := bucket.Cursor().Last()
		revision := binary.BigEndian.Uint64(last) + 1
		name := append(binary.BigEndian.AppendUint64(nil, revision), '_')
		name = binary.BigEndian.AppendUint64(name, 0)
		raw, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), Value: []byte("forged"), CreateRevision: int64(revision), ModRevision: int64(revision), Version: 1})
		if err != nil {
			return err
		}
		return bucket.Put(name, raw)
	})
}

// stored makes a member write all applied entries to its database, which is the first step of a
// defragmentation.
func stored(t *testing.T, endpoint string) {
	t.Helper()
	client := healthtest.Connect(t, endpoint)
	if _, err := client.Get(t.Context(), "a"); err != nil { // afterwards the member has applied all committed entries
		t.Fatal(err)
	}
	if _, err := client.Defragment(t.Context(), endpoint); err != nil {
		t.Fatal(err)
	}
}

// One member has an additional revision. At the newest common revision, the data is equal.
func TestConsistencyFindsAMemberThatIsOneRevisionAhead(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	healthtest.Put(t, healthtest.Connect(t, servers.Endpoints()...), "a", "1")
	stored(t, servers.Members[1].Endpoint())
	servers.Members[1].Stop()
	addRevision(t, servers.Members[1].DataDir(), "forged")
	if err := servers.Members[1].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	healthtest.Leader(t, servers)
	healthtest.Poll(t, "a difference", func() (bool, any) {
		got, err := content.CheckConsistency(t.Context(), healthtest.Access(), servers.Endpoints(), content.ConsistencyOptions{Timeout: time.Minute})
		if got.Result == cluster.HashesEqual {
			t.Fatalf("got equal: %+v", got.Hashes)
		}
		if !errors.Is(err, content.ErrDiffers) || !strings.Contains(got.Ahead, "m2") {
			return false, got.Hashes
		}
		// Only the additional key of m2 is listed.
		if len(got.Differences) != 1 || got.Differences[0].Key != "forged" || len(got.Suspects) != 1 || !strings.HasPrefix(got.Suspects[0].Member, "m2") {
			t.Fatalf("differences %+v, suspects %+v; want forged, of m2", got.Differences, got.Suspects)
		}
		return true, nil
	})
}

// A different lease or create revision makes a key differ.
func TestConsistencyComparesWholeKeys(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	healthtest.Put(t, healthtest.Connect(t, servers.Endpoints()...), "leased", "v")
	stored(t, servers.Members[2].Endpoint())
	servers.Members[2].Stop()
	edit(t, servers.Members[2].DataDir(), "leased", func(kv *mvccpb.KeyValue) { kv.Lease = 77 })
	if err := servers.Members[2].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	healthtest.Leader(t, servers)
	got, err := healthtest.Consistency(t, servers.Endpoints())
	if !errors.Is(err, content.ErrDiffers) || len(got.Differences) != 1 || got.Differences[0].Key != "leased" ||
		!slices.ContainsFunc(got.Differences[0].Members, func(v content.Version) bool { return v.Lease == 77 }) {
		t.Errorf("%v, %+v; want the lease of m3", err, got.Differences)
	}
}
