package diagnosis

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestADivergedMemberThatKnowsNoPeerIsToldToNameOne(t *testing.T) {
	t.Parallel()
	node := distro.Node{Etcd: distro.Service{Manager: distro.Kubelet}, DataDir: "/var/lib/etcd", PeerURLs: []string{"https://10.0.0.1:2380"}}
	steps := Facts{Known: Known{Node: node}}.compareAndReplace("compare")
	if steps[0].If != distro.ClusterRunsElsewhere || !strings.HasSuffix(steps[1].Command, "--endpoints URL") {
		t.Errorf("the steps do not compare, and then join through another member:\n%s", steps)
	}
}
