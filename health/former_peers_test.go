package health

import (
	"context"
	"slices"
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

// kubeadm tells the second node only of the first. The tutorials' restore on the second and the third makes two twins.
func TestThePeersOfAClusterThatListsThisNodeAreAskedToo(t *testing.T) {
	t.Parallel()
	const first, second, third = "https://10.0.0.1:2380", "https://10.0.0.2:2380", "https://10.0.0.3:2380"
	const oldCluster, defaultCluster = 1, 2
	rosters := map[string]etcd.Roster{
		first: {Cluster: oldCluster, Members: []etcd.RosterMember{
			{ID: 1, PeerURLs: []string{first}}, {ID: 2, PeerURLs: []string{second}}, {ID: 3, PeerURLs: []string{third}},
		}},
		third: {Cluster: defaultCluster, Members: []etcd.RosterMember{{ID: defaultMemberID, Name: "cp3", PeerURLs: []string{defaultPeerURL}}}},
	}
	doors := Doors{
		Handshake: func(context.Context, string) ([]Certificate, error) { return nil, nil },
		Knock:     func(context.Context, string) error { return nil },
		AskPeer:   func(_ context.Context, url string) (etcd.Roster, error) { return rosters[url], nil },
	}
	doors.Local.PeerURLs, doors.Local.Node.MemberName = []string{second}, "cp2"
	doors.Local.Past = func() distro.Past { return distro.Past{PeerURLs: []string{first}} }
	list := &clientv3.MemberListResponse{
		Header:  &pb.ResponseHeader{ClusterId: defaultCluster},
		Members: []*pb.Member{{ID: defaultMemberID, Name: "cp2", PeerURLs: []string{defaultPeerURL}}},
	}
	var got []relation
	for _, peer := range findFormerPeers(t.Context(), doors, list, Options{}) {
		got = append(got, peer.relation)
	}
	if want := []relation{leftBehind, twin}; !slices.Equal(got, want) {
		t.Errorf("the relations are %v, want %v", got, want)
	}
}
