package ask

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestAClusterOfItsOwn(t *testing.T) {
	t.Parallel()
	const (
		byDefault       = 0x8e9e05c52164694d
		local, atA, atB = "http://localhost:2380", "http://a:2380", "http://b:2380"
	)
	for name, tc := range map[string]struct {
		id             uint64
		stored, listed string // the peer URL of that ID here, and according to the etcd at b, which is silent without one
		want           string // in the evidence of the only problem; "" for no problem
	}{
		"the default peer URL":             {byDefault, local, "", "the default peer URL"},
		"updated on each node":             {byDefault, atA, atB, "another etcd with the same IDs"},
		"updated only here":                {byDefault, atA, local, "another etcd with the same IDs"},
		"shrunk to this member":            {byDefault, atA, "", ""},
		"restored as one member":           {5, atA, "", ""},
		"b is another address of this one": {byDefault, atA, atA, ""},
	} {
		f := factstest.Sound()
		f.Cluster.Voters = 1
		f.Members = f.Members[:1]
		m := &f.Members[0]
		m.ID = tc.id
		m.Status.LeaderID = tc.id
		m.PeerURLs = []string{tc.stored}
		node := distro.Node{PeerURLs: []string{atA}, InitialCluster: "a=" + atA + ",b=" + atB}
		f.Local = cluster.Local{Endpoint: m.Endpoint, PeerURLs: node.PeerURLs, Node: node}
		gatherPeers(t, &f, atA)
		if tc.listed != "" {
			twin := etcd.Roster{Cluster: f.Cluster.ID, Members: []etcd.RosterMember{{ID: tc.id, Name: m.Name, PeerURLs: []string{tc.listed}}}}
			f.FormerPeers = peerports.Scan{{PeerURLs: []string{atB}, URL: atB, State: peerports.Runs, Roster: twin, IsUnrelated: true}}
		}
		got := verdict.Judge(f, cluster.Options{}).Problems
		switch {
		case tc.want == "" && len(got) == 0:
		case tc.want == "", len(got) != 1:
			t.Errorf("%s: got %+v", name, got)
		case !strings.Contains(got[0].Evidence, "a cluster of its own"), !strings.Contains(got[0].Evidence, tc.want):
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}
