package node

import (
	"slices"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestRemovedMembersThatStartAgainAreNoQuorum(t *testing.T) {
	t.Parallel()
	var old []Peer
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		old = append(old, Peer{ID: uint64(i + 1), Name: name, PeerURLs: []string{"https://" + name + ":2380"}})
	}
	m := &Machine{Node: distro.Node{PeerURLs: old[4].PeerURLs}}
	var answered []answer
	for _, p := range old[:4] {
		answered = append(answered, answer{Peer: p, clusterID: 7, members: old})
	}
	if got := m.whatRuns(answered); got != diagnosis.JoinableCluster {
		t.Errorf("four of five members give %d", got)
	}
	answered[3].members = []Peer{old[3], {ID: 9, PeerURLs: []string{"https://new:2380"}}}
	if got := m.whatRuns(answered); got != diagnosis.TroubledCluster {
		t.Errorf("members that d has removed give %d", got)
	}
	if got := bestInformed(answered, identity{clusterID: 7, memberID: 5}); got.Name != "d" {
		t.Errorf("the advice leads to %s, which is about to end", got.Name)
	}
}

func TestOnlyFormerMembersThatCanBeStoppedCountAsDropped(t *testing.T) {
	t.Parallel()
	at := func(host, port string) Peer { return Peer{PeerURLs: []string{"https://" + host + ":" + port}} }
	failed := []answer{
		{Peer: at("crashes", "2380"), err: syscall.ECONNREFUSED},
		{Peer: at("off", "2380"), err: syscall.EHOSTUNREACH},
		{Peer: at("single", "7001"), err: syscall.ECONNREFUSED},
	}
	if got := droppedBy(at("single", "2380"), failed); !slices.Equal(got, []string{"crashes"}) {
		t.Errorf("a single member has dropped %q", got)
	}
}

func TestASingleMemberAdmitsANodeOnlyAtItsListedURLOrAfterACorrection(t *testing.T) {
	t.Parallel()
	at := func(host string) Peer { return Peer{Name: host, PeerURLs: []string{"https://" + host + ":2380"}} }
	m := &Machine{Node: distro.Node{PeerURLs: at("this").PeerURLs}}
	for listed, want := range map[string]diagnosis.PeersRun{
		"a":         diagnosis.JoinableCluster,
		"localhost": diagnosis.JoinableCluster,
		"owner":     diagnosis.TroubledCluster,
		"this":      diagnosis.TroubledCluster,
	} {
		if got := m.whatRuns([]answer{{Peer: at("a"), members: []Peer{at(listed)}}}); got != want {
			t.Errorf("a lists itself at %s: got %d, want %d", listed, got, want)
		}
	}
}
