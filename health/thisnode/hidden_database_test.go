package thisnode

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestOnlyASingleMemberStartsWithTheDatabaseThatHidesItsOwn(t *testing.T) {
	t.Parallel()
	hidden := problem.New(problem.Warning, problem.DatabaseHidden, "", "").WithSteps(distro.SaveBeforeRestart(), checkAgain())
	for want, known := range map[string]Known{
		"etcdkit node start":       {HasQuorum: true},
		"etcdkit node rejoin":      {HasPeers: true, HasQuorum: true},
		"restore the quorum first": {HasPeers: true},
	} {
		known.Node = factstest.KubeadmNode(factstest.PeerOf(0))
		got := Facts{Known: known, hidden: &hidden}.hiddenDatabase()[0].Advice.String()
		if !strings.Contains(got, want) || !strings.Contains(got, "snapshot save") || strings.Contains(got, "node start") == known.HasPeers {
			t.Errorf("want %q, got:\n%s", want, got)
		}
	}
}
