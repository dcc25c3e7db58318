package advice

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestWhichClustersAdmitANode(t *testing.T) {
	t.Parallel()
	runs, stopped := node{state: peerports.Runs, data: oldData}, node{state: peerports.Stopped, data: oldData}
	for name, tc := range map[string]struct {
		others  []node
		extra   extraMember
		version string
		admits  bool
	}{
		"all others run":             {others: []node{runs, runs}, admits: true},
		"one of two is down":         {others: []node{runs, stopped}},
		"a voter has never started":  {others: []node{runs, runs}, extra: addedVoter},
		"a learner is in the way":    {others: []node{runs, runs}, extra: addedLearner},
		"one of four is down":        {others: []node{runs, runs, runs, stopped}, admits: true},
		"the same with an old patch": {others: []node{runs, runs, runs, stopped}, version: "3.5.21"},
	} {
		s := world{nodes: append([]node{stopped}, tc.others...), extra: tc.extra}.scanFrom(0)
		for _, seen := range s.Answered() {
			seen.Status.Version = tc.version
		}
		if got := s.Sides()[0].Admits(s[:1]); got != tc.admits {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestACopyThatHasJustStartedKeepsOtherNodesFromJoining(t *testing.T) {
	t.Parallel()
	runs := node{state: peerports.Runs, data: oldData}
	s := world{nodes: []node{{state: peerports.Stopped, data: noData}, runs, runs}}.scanFrom(0)
	s[2].Status.Member = s[1].ID // it has not published its name yet
	if s.Sides()[0].Admits(s[:1]) {
		t.Error("the cluster admits a node, although one of its two votes comes from a copy")
	}
}

func TestAnOverwrittenNameDoesNotLeadToTheCopy(t *testing.T) {
	t.Parallel()
	listed := world{nodes: []node{{data: oldData}, {data: copyOfFirstNode}, {data: oldData}}}.oldMembers()
	got := peerports.Others(factstest.KubeadmNode(factstest.PeerOf(2)), listed)
	if len(got) != 2 || got[0].Name != "10.0.0.1" || got[1].Name != "cp2" || slices.Equal(got[0].ClientURLs, factstest.PeerOf(1).ClientURLs) {
		t.Errorf("the peers are %+v", got)
	}
}
