package dbfile

import (
	"github.com/coreos/go-semver/semver"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// clusterVersionOf returns the cluster version that an entry sets, or nil if it
// does not set one.
func clusterVersionOf(e *raftpb.Entry) (*semver.Version, error) {
	r, err := wal.Decode(e)
	if err != nil {
		return nil, err
	}
	return r.ClusterVersion()
}
