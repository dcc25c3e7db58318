package snapshot

import (
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// rancher/rancher#30662: the free space is checked before etcd is asked for a snapshot.
func TestAFullStageIsRefusedBeforeTheSnapshot(t *testing.T) {
	t.Parallel()
	c := &candidate{endpoint: "m", status: &clientv3.StatusResponse{Header: &pb.ResponseHeader{}, DbSize: 1 << 60}}
	opts, err := SaveOptions{Stage: t.TempDir()}.plan()
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.stream(t.Context(), opts, &repository.Manifest{}, sink{}) // would fail without a client
	if !errors.Is(err, freespace.ErrTooLittle) || hint.Of(err) == "" {
		t.Errorf("got %v, want freespace.ErrTooLittle and what to do", err)
	}
}
