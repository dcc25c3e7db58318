package health

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestTheRelationOfAFormerPeer(t *testing.T) {
	t.Parallel()
	const ownCluster, oldCluster, otherCluster = 1, 2, 3
	own := []string{"https://10.0.0.1:2380"}
	past := distro.Past{Names: []string{"cp1", "cp2"}, ClusterIDs: []uint64{ownCluster, oldCluster}}
	self := etcd.RosterMember{ID: 1, Name: "cp1", PeerURLs: own}
	known := etcd.RosterMember{ID: 2, Name: "cp2"}
	stranger := etcd.RosterMember{ID: 9, Name: "shop"}
	for name, tc := range map[string]struct {
		isAlone bool
		cluster uint64
		members []etcd.RosterMember
		want    relation
	}{
		"no answer":                          {want: sameCluster},
		"this member at another address":     {true, ownCluster, []etcd.RosterMember{self}, sameCluster},
		"this member has started empty":      {true, ownCluster, []etcd.RosterMember{self, known}, leftBehind},
		"a member at its former address":     {false, ownCluster, []etcd.RosterMember{self, known}, sameCluster},
		"the old cluster":                    {false, oldCluster, []etcd.RosterMember{self, known}, knownCluster},
		"a second restore":                   {true, otherCluster, []etcd.RosterMember{known}, knownCluster},
		"a removed first node started empty": {false, ownCluster, []etcd.RosterMember{known}, knownCluster},
		"a reused address":                   {true, otherCluster, []etcd.RosterMember{stranger}, reusedAddress},
	} {
		list := &clientv3.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: ownCluster}, Members: []*pb.Member{{ID: 1, PeerURLs: own}}}
		if !tc.isAlone {
			list.Members = append(list.Members, &pb.Member{ID: 3})
		}
		seen := sighting{Roster: etcd.Roster{Cluster: tc.cluster, Members: tc.members}}
		if got := relate(seen, list, past, own); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
