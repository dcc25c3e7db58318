package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/problem"
)

func TestTheOwnerOfCopiedDataIsRestartedOnlyIfItCanPublishItsName(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		isQuorumLost, ownerRuns, wasRestored bool
		want                                 string
	}{
		"with quorum":                  {ownerRuns: true, want: "restart etcd"},
		"its start may bring a quorum": {isQuorumLost: true, want: "restart etcd"},
		"it runs without quorum":       {isQuorumLost: true, ownerRuns: true, want: "it is unknown"},
		"beside another cluster":       {isQuorumLost: true, wasRestored: true, want: "it is unknown"},
	} {
		facts := sound()
		facts.local.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "a", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://a:2380"}}
		own, copied, owner := &facts.Members[0], &facts.Members[1], &facts.Members[2]
		down(copied)
		down(owner)
		copied.PeerURLs, owner.PeerURLs = []string{"http://b:2380"}, []string{"http://c:2380"}
		owner.Name, owner.ClientURLs, owner.Peers = copied.Name, copied.ClientURLs, []Peer{{Answers: tc.ownerRuns}}
		if tc.isQuorumLost {
			own.Status.LeaderID, own.Reads = 0, &Reads{Error: "context deadline exceeded"}
		}
		if tc.wasRestored {
			copied.second = &sighting{url: "http://b:2380"}
		}
		problems := Judge(facts, Options{}).Problems
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Code == problem.CopiedData && strings.Contains(p.Next, tc.want) }) {
			t.Errorf("%s: the problems are %+v, want copied data with %q", name, problems, tc.want)
		}
	}
}
