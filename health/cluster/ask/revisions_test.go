package ask

import (
	"context"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// moving is a member that has applied entry 100, and whose revision rises by step with each answer.
type moving struct {
	Client
	revision, step int64
	committed      uint64
}

func (m *moving) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	m.revision += m.step
	return &clientv3.StatusResponse{Header: &pb.ResponseHeader{Revision: m.revision}, RaftIndex: m.committed, RaftAppliedIndex: 100}, nil
}

func TestOnlyARepeatedRevisionIsEvidence(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		second  moving
		differs bool
	}{
		"it stays":                   {moving{revision: 11, committed: 100}, true},
		"only the first one differs": {moving{revision: 10, committed: 100}, false},
		"it changes":                 {moving{revision: 11, step: 1, committed: 100}, false},
		"an entry is half applied":   {moving{revision: 11, committed: 101}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			members := factstest.Sound().Members
			members[1].Status.Revision = 11
			probes := []*probe{{Member: members[0], client: &moving{revision: 10, committed: 100}}, {Member: members[1], client: &tc.second}}
			if got := compareRevisions(t.Context(), probes, cluster.Options{}); (got != nil) != tc.differs {
				t.Errorf("%s: got %+v", name, got)
			}
		})
	}
}
