package content_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// change edits the newest value of a key in a stopped member's database.
func change(t *testing.T, dataDir, key, value string) {
	t.Helper()
	edit(t, dataDir, key, func(kv *mvccpb.KeyValue) { kv.Value = []byte(value) })
}

// edit changes the newest revision of a key in a stopped member's database.
func edit(t *testing.T, dataDir, key string, change func(*mvccpb.KeyValue)) {
	t.Helper()
	updateKeys(t, dataDir, func(bucket *bolt.Bucket) error {
		cursor := bucket.Cursor()
		for rev, raw := cursor.Last(); rev != nil; rev, raw = cursor.Prev() {
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(raw, &kv); err != nil {
				return err
			}
			if string(kv.Key) != key {
				continue
			}
			change(&kv)
			edited, err := proto.Marshal(&kv)
			if err != nil {
				return err
			}
			return bucket.Put(rev, edited)
		}
		return fmt.Errorf("no key %q", key)
	})
}

// updateKeys changes the revisions in a stopped member's database.
func updateKeys(t *testing.T, dataDir string, change func(revisions *bolt.Bucket) error) {
	t.Helper()
	db, err := bolt.Open(filepath.Join(dataDir, "member", "snap", "db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Update(func(tx *bolt.Tx) error { return change(tx.Bucket([]byte("key"))) }); err != nil {
		t.Fatal(err)
	}
}

func TestConsistencyFindsTheKeysThatDiffer(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, etcdtest.Elections)
	client := healthtest.Connect(t, servers.Endpoints()...)
	for i := range 300 {
		healthtest.Put(t, client, fmt.Sprintf("key/%03d", i), strings.Repeat("v", 100))
	}
	good, err := healthtest.Consistency(t, servers.Endpoints())
	if err != nil || good.Result != cluster.HashesEqual {
		t.Fatalf("before: %s, %v; want equal", good.Result, err)
	}

	servers.Members[1].Stop()
	change(t, servers.Members[1].DataDir(), "key/123", "forged")
	if err := servers.Members[1].Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	healthtest.Leader(t, servers)
	got, err := healthtest.Consistency(t, servers.Endpoints())
	if !errors.Is(err, content.ErrDiffers) {
		t.Fatalf("after: %s, %v; want ErrDiffers", got.Result, err)
	}
	if len(got.Differences) != 1 || got.Differences[0].Key != "key/123" || got.Keys != 300 {
		t.Errorf("differences %+v of %d keys, want key/123 of 300", got.Differences, got.Keys)
	}
	next := fmt.Sprintf("replace it:\n  etcdkit member replace %016x --name m2 --peer-urls %s", servers.Members[1].ID(), servers.Members[1].PeerURL())
	if len(got.Suspects) != 1 || got.Suspects[0] != (content.Suspect{Member: "m2", Keys: 1, Next: next}) {
		t.Errorf("suspects %+v, want m2 with one key and its replacement", got.Suspects)
	}
	report, err := health.Check(t.Context(), healthtest.Access(), servers.Endpoints(), cluster.Options{Timeout: time.Minute, Hash: true})
	if !errors.Is(err, verdict.ErrUnhealthy) {
		t.Errorf("health --hash: %s, %v; want unhealthy", report.Verdict, err)
	}
}

// Hashes that were read at different times, while clients write, do not mean corruption
// (etcd-io/etcd PR #14510).
func TestWritesCauseNoFalseAlarm(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 3, nil)
	ctx, stop := context.WithCancel(t.Context())
	var writes atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		client, err := healthtest.Open(ctx, servers.Endpoints()...)
		if err != nil {
			return
		}
		defer client.Close()
		for i := 0; ctx.Err() == nil; i++ {
			resp, err := client.Put(ctx, fmt.Sprint("k", i%50), fmt.Sprint(i))
			if err == nil {
				writes.Add(1)
			}
			if err == nil && i%100 == 99 {
				_, _ = client.Compact(ctx, resp.Header.Revision-20)
			}
		}
	}()
	healthtest.Poll(t, "a write", func() (bool, any) { return writes.Load() > 0, nil })
	for range 10 {
		got, err := content.Compare(t.Context(), healthtest.Access(), servers.Endpoints(), cluster.Options{Timeout: time.Minute, Reads: 1})
		if errors.Is(err, content.ErrDiffers) {
			t.Errorf("false alarm: %+v", got.Hashes)
		}
	}
	stop()
	<-ended
}

func TestASingleMemberIsConsistent(t *testing.T) {
	t.Parallel()
	servers := healthtest.Start(t, 1, nil)
	if got, err := content.Compare(t.Context(), healthtest.Access(), servers.Endpoints(), cluster.Options{Timeout: time.Minute}); err != nil {
		t.Errorf("%+v, %v", got, err)
	}
}
