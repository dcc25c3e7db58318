package wal_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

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
