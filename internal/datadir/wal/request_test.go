package wal_test

import (
	"testing"

	etcdwal "go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

func TestAQuorumReadOfTheV2APIWritesNothing(t *testing.T) {
	t.Parallel()
	const qget = "\x08\x07\x12\x04QGET\x1a\x00\x22\x00\x28\x00" // etcd 3.5 also encodes the empty path and value
	r, err := wal.Decode(&raftpb.Entry{Data: []byte(qget)})
	if err != nil || r.Operation() != "v2-request" || len(r.Writes()) > 0 {
		t.Errorf("%s with %d writes, %v", r.Operation(), len(r.Writes()), err)
	}
}

// The oracle is etcd's own reader, which skips the same requests as its server.
func TestMetadataIsWhatEtcdSkips(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"PUT", "POST", "DELETE", "QGET"} {
		for _, path := range []string{"/0/version", "/0/members/a1/attributes", "/0/members/a1/version", "/1/key", "/1/version", "/1/attributes"} {
			data := []byte("\x08\x07")
			for i, field := range []string{method, path, "3.5.0"} {
				data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(i+2), protowire.BytesType), field)
			}
			entry := &raftpb.Entry{Data: data}
			r, err := wal.Decode(entry)
			if err != nil || r.V2 == nil {
				t.Fatalf("%s %s: %+v, %v", method, path, r, err)
			}
			if want := isSkippedByEtcd(entry); r.V2.IsMetadata() != want {
				t.Errorf("%s %s: IsMetadata is not %t", method, path, want)
			}
		}
	}
}

func isSkippedByEtcd(e *raftpb.Entry) bool {
	defer func() { _ = recover() }() // it panics on what it cannot read
	etcdwal.MinimalEtcdVersion([]*raftpb.Entry{e})
	return true
}
