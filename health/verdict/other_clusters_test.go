package verdict

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

func TestTheFirstAdviceForAMemberThatIsAlone(t *testing.T) {
	t.Parallel()
	const own, other, third = 1, 2, 3
	roster := etcd.Roster{Cluster: other}
	for _, name := range []string{"a", "b", "c"} {
		roster.Members = append(roster.Members, etcd.RosterMember{Name: name, PeerURLs: []string{"https://" + name}})
	}
	led, leaderless := &peerports.Status{HasLeader: true, Revision: 900}, &peerports.Status{Revision: 900}
	ids := func(id uint64) []string { return []string{output.ID(id)} }
	for name, tc := range map[string]struct {
		peers                      string
		status                     *peerports.Status
		restoredHere               bool
		ownReplaces, otherReplaces []string

		stops  string
		isSure bool
		saves  uint64
	}{
		"the others have a leader":       {peers: "b", status: led, stops: "this node", saves: own},
		"a majority runs":                {peers: "b c", stops: "this node", saves: own},
		"a majority runs without leader": {peers: "b c", status: leaderless, stops: "b, c", saves: other},
		"only one other runs":            {peers: "b", stops: "b"},
		"restored on this node":          {peers: "b c", status: led, restoredHere: true, stops: "b, c", isSure: true, saves: other},
		"joined a restored cluster":      {peers: "b c", status: led, ownReplaces: ids(other), stops: "b, c", isSure: true, saves: other},
		"restored again elsewhere":       {peers: "b", status: led, restoredHere: true, otherReplaces: ids(own), stops: "this node", isSure: true, saves: own},
		"both sides were restored":       {peers: "b", status: led, restoredHere: true, otherReplaces: ids(third), stops: "this node", saves: own},
	} {
		j := &judge{facts: cluster.Facts{Members: []cluster.Member{{Name: "a", Listed: true, Reachable: true, PeerURLs: []string{"https://a"}, Status: &cluster.Status{Revision: 5, LeaderID: 1}}}, Replaces: tc.ownReplaces}}
		j.facts.Cluster.ID = own
		j.facts.Local.Node.Advice.Stop = "stop"
		for peer := range strings.FieldsSeq(tc.peers) {
			seen := peerports.Observation{Name: peer, PeerURLs: []string{"https://" + peer}, State: peerports.Runs, Roster: roster}
			if tc.status != nil {
				seen.Status = &peerports.Status{HasLeader: tc.status.HasLeader, Revision: tc.status.Revision, Replaces: tc.otherReplaces}
			}
			j.facts.FormerPeers = append(j.facts.FormerPeers, seen)
		}
		if tc.restoredHere {
			j.facts.Past.Restored = own
		}
		j.formerPeers()
		node := j.facts.Local.Node
		got := j.problems[0].WithAdvice(advice.Advise(advice.Overview{Node: node, Past: j.facts.Past, Scan: j.facts.Scan([]string{"https://a"})})[0].Alternatives)
		steps := got.Advice.Flat()
		if (steps[0].If == distro.RestoreWasMeant) != tc.isSure || !strings.Contains(got.Advice.String(), "are lost") || strings.Contains(got.Advice.String(), "\nor, if ") == tc.isSure {
			t.Errorf("%s: the advice is %q", name, got.Advice.String())
		}
		if tc.saves != 0 {
			if !strings.HasSuffix(steps[0].Command, "snapshot save split-"+output.ID(tc.saves)+".db") {
				t.Errorf("%s: the first command is %q", name, steps[0].Command)
			}
			steps = steps[1:]
		}
		if steps[0].Command != "stop" || steps[0].Where.String() != tc.stops {
			t.Errorf("%s: want a stop on %s, got %+v", name, tc.stops, steps[0])
		}
		if strings.HasSuffix(got.Evidence, "its revision is 900, and this node's is 5") != (tc.status != nil) {
			t.Errorf("%s: the evidence is %q", name, got.Evidence)
		}
	}
}

func TestAFormerPeerThatDoesNotAnswerInTimeIsListedAsNotChecked(t *testing.T) {
	t.Parallel()
	late := peerports.Observation{PeerURLs: []string{"https://b"}, State: peerports.Hangs, Err: context.DeadlineExceeded}
	j := &judge{facts: cluster.Facts{FormerPeers: peerports.Scan{late}, Past: distro.Past{Peers: []peerports.Peer{late.Peer}}}}
	j.formerPeers()
	j.require()
	if len(j.problems) > 0 || len(j.facts.Gaps) != 1 || j.facts.Gaps[0].Required {
		t.Errorf("want only an optional gap, got %v and %v", j.problems, j.facts.Gaps)
	}
}
