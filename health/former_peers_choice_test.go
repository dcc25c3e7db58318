package health

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

func TestTheFirstAdviceForAMemberThatIsAlone(t *testing.T) {
	t.Parallel()
	const keepOthers, keepThis, restored = "the others have a quorum", "if the cluster of this node", "this node has restored"
	roster := etcd.Roster{Cluster: 2}
	for _, name := range []string{"a", "b", "c"} {
		roster.Members = append(roster.Members, etcd.RosterMember{Name: name, PeerURLs: []string{"https://" + name}})
	}
	peer := func(name string, status *Status, precedesRestore bool) formerPeer {
		return formerPeer{sighting{Roster: roster, url: "https://" + name}, leftBehind, status, precedesRestore}
	}
	led, leaderless := &Status{LeaderID: 2, Revision: 900}, &Status{Revision: 900}
	for name, tc := range map[string]struct {
		peers []formerPeer
		want  string
	}{
		"the others have a leader":       {[]formerPeer{peer("b", led, false)}, keepOthers},
		"a majority runs":                {[]formerPeer{peer("b", nil, false), peer("c", nil, false)}, keepOthers},
		"a majority runs without leader": {[]formerPeer{peer("b", leaderless, false), peer("c", leaderless, false)}, keepThis},
		"only one other runs":            {[]formerPeer{peer("b", nil, false)}, keepThis},
		"restored with node restore":     {[]formerPeer{peer("b", led, true), peer("c", led, true)}, restored},
	} {
		j := &judge{facts: Facts{Members: []Member{{Listed: true, Status: &Status{Revision: 5}}}, former: tc.peers}}
		j.formerPeers()
		got := j.problems[0]
		if !strings.HasPrefix(got.Next, tc.want) || !strings.Contains(got.Next, "\nonly if ") {
			t.Errorf("%s: the advice is %q", name, got.Next)
		}
		if strings.HasSuffix(got.Evidence, "its revision is 900, and this node's is 5") != (tc.peers[0].status != nil) {
			t.Errorf("%s: the evidence is %q", name, got.Evidence)
		}
	}
}
