package peerports_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// around returns the scan of cp2, whose files name only cp1. The other nodes run these clusters.
func around(t *testing.T, clusters map[int]etcd.Roster, callers ...int) peerports.Scan {
	ports := peerports.Ports{Timeout: time.Hour, AskPeer: func(_ context.Context, url string) (etcd.Roster, error) {
		for i, cluster := range clusters {
			if factstest.PeerOf(i).PeerURLs[0] == url {
				return cluster, nil
			}
		}
		return etcd.Roster{}, syscall.ECONNREFUSED
	}}
	k := peerports.Known{Node: factstest.KubeadmNode(factstest.PeerOf(1)), Past: distro.Past{Names: []string{"cp1", "cp2"}}}.With(peerports.Former, factstest.PeerOf(0))
	for _, i := range callers {
		k = k.With(peerports.Caller, peerports.Peer{PeerURLs: factstest.PeerOf(i).PeerURLs})
	}
	return ports.AskAround(t.Context(), k)
}

func restoredWithoutFlags(name string) etcd.Roster {
	return etcd.Roster{Cluster: 0xd, Members: []peerports.Peer{{ID: etcd.DefaultMemberID, Name: name, PeerURLs: []string{etcd.DefaultPeerURL}}}}
}

func TestWhichAnswersHaveToDoWithThisNode(t *testing.T) {
	t.Parallel()
	old := etcd.Roster{Cluster: factstest.OldCluster, Members: []peerports.Peer{factstest.PeerOf(0), factstest.PeerOf(1), factstest.PeerOf(2)}}
	without := etcd.Roster{Cluster: factstest.OldCluster, Members: []peerports.Peer{factstest.PeerOf(0), factstest.PeerOf(2)}}
	shop := etcd.Roster{Cluster: 0x5, Members: []peerports.Peer{{ID: 7, Name: "shop", PeerURLs: factstest.PeerOf(0).PeerURLs}, factstest.PeerOf(3)}}
	for name, tc := range map[string]struct {
		clusters map[int]etcd.Roster
		callers  []int
		want     string
	}{
		"a member that has joined later":      {clusters: map[int]etcd.Roster{0: old, 2: restoredWithoutFlags("cp3")}, want: "cp1, cp3"},
		"a reused address is not followed":    {clusters: map[int]etcd.Roster{0: shop, 3: shop}},
		"a caller that lists this node":       {clusters: map[int]etcd.Roster{2: old}, callers: []int{2}, want: "cp3"},
		"a caller that only has a known name": {clusters: map[int]etcd.Roster{2: without}, callers: []int{2}},
	} {
		if got := around(t, tc.clusters, tc.callers...).Answered().Related().Place().String(); got != tc.want {
			t.Errorf("%s: the answers of %q count, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyAKnownNodeGetsThePassword(t *testing.T) {
	t.Parallel()
	old := etcd.Roster{Cluster: factstest.OldCluster, Members: []peerports.Peer{factstest.PeerOf(1), factstest.PeerOf(2), factstest.PeerOf(3)}}
	s := around(t, map[int]etcd.Roster{0: restoredWithoutFlags("cp1"), 2: old, 3: old}, 2)
	dialed := make(chan string, len(s))
	ports := peerports.Ports{Timeout: time.Hour, LogsIn: true, Ping: func(context.Context, string) error { return nil }}
	ports.Dial = func(_ context.Context, endpoint string) (peerports.Client, error) {
		dialed <- endpoint
		return nil, syscall.ECONNREFUSED
	}
	ports.Inquire(t.Context(), s)
	if len(s.Answered()) != 3 || len(dialed) != 1 || <-dialed != factstest.PeerOf(0).ClientURLs[0] {
		t.Errorf("the scan is %+v, and not only cp1 was dialed", s)
	}
}

func TestWhichAnswersComeFromAnotherCluster(t *testing.T) {
	t.Parallel()
	at := func(i int, cluster uint64, members ...peerports.Peer) peerports.Observation {
		return peerports.Observation{Peer: factstest.PeerOf(i), Cluster: cluster, Members: members}
	}
	twin := func(i int, listed string) peerports.Observation {
		return at(i, 0xd, peerports.Peer{ID: etcd.DefaultMemberID, Name: factstest.PeerOf(i).Name, PeerURLs: []string{listed}})
	}
	cp1, cp2, cp3 := factstest.PeerOf(0), factstest.PeerOf(1), factstest.PeerOf(2)
	for name, tc := range map[string]struct {
		a, b     peerports.Observation
		areOther bool
	}{
		"two members":                           {a: at(0, 1, cp1, cp2), b: at(1, 1, cp1, cp2)},
		"one has not heard of a new member":     {a: at(0, 1, cp1, cp2, cp3), b: at(1, 1, cp1, cp2)},
		"one has just started":                  {a: at(0, 1, cp1, cp2), b: at(1, 1)},
		"one replays the list of the first one": {a: at(0, 1, cp1, cp2), b: at(1, 1, cp1)},
		"a single member with two addresses":    {a: at(0, 1, cp1), b: at(1, 1, cp1)},
		"another ID":                            {at(0, 1, cp1, cp2), at(1, 2, cp1, cp2), true},
		"the first one has started empty":       {at(0, 1, cp1), at(1, 1, cp1, cp2), true},
		"the same, after its removal":           {at(0, 1, cp1), at(1, 1, cp2, cp3), true},
		"two restores without flags":            {twin(0, etcd.DefaultPeerURL), twin(1, etcd.DefaultPeerURL), true},
		"the same, after an update":             {twin(0, cp1.PeerURLs[0]), twin(1, cp2.PeerURLs[0]), true},
	} {
		if tc.a.IsOtherCluster(tc.b) != tc.areOther || tc.b.IsOtherCluster(tc.a) != tc.areOther {
			t.Errorf("%s: want %t", name, tc.areOther)
		}
	}
	if _, _, areTwo := (peerports.Scan{at(0, 1, cp1), at(1, 1, cp1)}).TwoClusters(); !areTwo {
		t.Error("a node may join a single member beside its copy")
	}
}
