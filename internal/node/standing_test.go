package node

import (
	"slices"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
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

// overwrittenByCopy returns three members. A copy of the data of the first has started on the node of the second.
func overwrittenByCopy() (owner, copied, third Peer) {
	member := func(id uint64, name, peer, client string) Peer {
		return Peer{ID: id, Name: name, PeerURLs: []string{"https://" + peer + ":2380"}, ClientURLs: []string{"https://" + client + ":2379"}}
	}
	return member(1, "cp2", "a", "b"), member(2, "cp2", "b", "b"), member(3, "cp3", "c", "c")
}

func TestAnOverwrittenNameDoesNotLeadToTheCopy(t *testing.T) {
	t.Parallel()
	owner, copied, third := overwrittenByCopy()
	m := &Machine{Node: distro.Node{PeerURLs: third.PeerURLs}}
	got := m.others([]Peer{owner, copied, third})
	if len(got) != 2 || got[0].Name != "a" || got[1].Name != "cp2" || slices.Equal(got[0].ClientURLs, copied.ClientURLs) {
		t.Errorf("the peers are %+v", got)
	}
}

func TestTheOwnerOfCopiedDataIsRepairedOnlyIfThatCanWork(t *testing.T) {
	t.Parallel()
	owner, copied, third := overwrittenByCopy()
	members := []Peer{owner, copied, third}
	m := &Machine{Node: distro.Node{MemberName: copied.Name, PeerURLs: copied.PeerURLs}}
	for name, tc := range map[string]struct {
		answered, failed []answer
		isRepaired       bool
	}{
		"it is stopped":          {[]answer{{Peer: third, members: members}}, []answer{{Peer: owner, err: syscall.ECONNREFUSED}}, true},
		"its machine is off":     {[]answer{{Peer: third, members: members}}, []answer{{Peer: owner, err: syscall.EHOSTUNREACH}}, false},
		"it runs with a quorum":  {[]answer{{Peer: owner, members: members}, {Peer: third, members: members}}, nil, true},
		"it runs without quorum": {[]answer{{Peer: owner, members: members}}, nil, false},
	} {
		if got := m.repairOwner(owner, tc.answered, tc.failed); got.Node != "a" || (got.Repair != nil) != tc.isRepaired {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestAPeerWithAnUnknownNameCountsIfItHasTheClusterIDOfAKnownOne(t *testing.T) {
	t.Parallel()
	restoredWithoutFlags := func(name string, clusterID uint64) answer {
		return answer{Peer: Peer{Name: name}, clusterID: clusterID, members: []Peer{{ID: 1, Name: name, PeerURLs: []string{"http://localhost:2380"}}}}
	}
	m := &Machine{Node: distro.Node{MemberName: "cp1", PeerURLs: []string{"https://a:2380"}}}
	known := knownPeers{past: distro.Past{Names: []string{"cp1", "cp2"}}}
	got := m.ofKnownClusters(known, []answer{restoredWithoutFlags("cp3", 7), restoredWithoutFlags("cp2", 7), restoredWithoutFlags("stranger", 8)})
	if names := namesOf(peersIn(got)); names != hint.OnNodes("cp2", "cp3").String() {
		t.Errorf("the answers of %s count", names)
	}
}
