package watch

import (
	"bytes"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// The temporary file would otherwise have Secrets in clear text. Its key is only in memory.
func TestWaitingChangesKeepTheirOrderAndAreEncrypted(t *testing.T) {
	t.Parallel()
	q := newQueue(t.Context(), t.TempDir(), 1<<30)
	defer q.clear()
	events := []*mvccpb.Event{{Kv: &mvccpb.KeyValue{Value: bytes.Repeat([]byte("a secret"), queueMemory/32)}}}
	pushed, popped := int64(0), int64(0)
	for _, step := range []struct{ push, pop int }{{6, 3}, {2, 4}, {1, 2}} {
		for range step.push {
			if err := q.push(&etcdserverpb.WatchResponse{WatchId: pushed, Events: events}); err != nil {
				t.Fatal(err)
			}
			pushed++
		}
		head := make([]byte, 1000)
		if _, err := q.file.ReadAt(head, 0); err != nil || bytes.Contains(head, []byte("a secret")) {
			t.Fatalf("%v; want an encrypted file", err)
		}
		for range step.pop {
			if r, err := q.pop(); err != nil || r.GetWatchId() != popped {
				t.Fatalf("response %d, %v; want %d", r.GetWatchId(), err, popped)
			}
			popped++
		}
	}
}
