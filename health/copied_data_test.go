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
		isRestarted                          bool
	}{
		"with quorum":                  {ownerRuns: true, isRestarted: true},
		"its start may bring a quorum": {isQuorumLost: true, isRestarted: true},
		"it runs without quorum":       {isQuorumLost: true, ownerRuns: true},
		"beside another cluster":       {isQuorumLost: true, wasRestored: true},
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
		at := slices.IndexFunc(problems, func(p Problem) bool { return p.Code == problem.CopiedData })
		if at < 0 {
			t.Fatalf("%s: the problems are %+v", name, problems)
		}
		next := problems[at].Next
		if strings.Contains(next, "restart etcd") != tc.isRestarted || strings.Contains(next, "it is unknown") != tc.isQuorumLost {
			t.Errorf("%s: the advice is %q", name, next)
		}
	}
}
