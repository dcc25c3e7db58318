package thisnode

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestADivergedMemberThatKnowsNoPeerIsToldToNameOne(t *testing.T) {
	t.Parallel()
	node := distro.Node{Etcd: distro.Service{Manager: distro.Kubelet}, DataDir: "/var/lib/etcd", PeerURLs: []string{"https://10.0.0.1:2380"}}
	f := Facts{Node: node, State: Silent, failure: failure{text: "found data inconsistency with peers"}}
	own := f.ForOverview(advice.ThisNode{}, Judge(f))
	steps := advice.Advise(advice.Overview{Node: node, Own: own})[0].Alternatives.Flat()
	if steps[0].If != distro.ClusterRunsElsewhere || !strings.HasSuffix(steps[0].Command, "consistency") || !strings.HasSuffix(steps[1].Command, "--endpoints URL") {
		t.Errorf("the steps do not compare, and then join through another member:\n%s", steps)
	}
}

func TestTheFailureOfANodeInTheTextFormat(t *testing.T) {
	t.Parallel()
	const denied, exited = "mkdir /d: permission denied", "etcd.service: Main process exited, code=exited, status=1/FAILURE"
	for name, tc := range map[string]struct {
		run  etcdlog.Run
		want string
	}{
		"in a container": {etcdlog.Run{{Text: "2026-03-01 12:00:00.000200 C | etcdmain: " + denied}}, denied},
		"in the journal": {etcdlog.Run{{Text: denied}, {Text: exited}}, denied},
		"etcd goes on":   {etcdlog.Run{{Text: denied}, {Text: "listening for peers"}, {Text: exited}}, ""},
	} {
		if got := lastFailure([]etcdlog.Run{tc.run}).text; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
