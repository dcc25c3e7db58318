package verdict

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestANameThatACopyHasOverwrittenLeadsToTheNodeOfTheCopy(t *testing.T) {
	t.Parallel()
	facts := factstest.Sound()
	facts.Local.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "a", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://a:2380"}}
	copied, owner := &facts.Members[1], &facts.Members[2]
	factstest.Down(copied)
	factstest.Down(owner)
	copied.PeerURLs, owner.PeerURLs = []string{"http://b:2380"}, []string{"http://c:2380"}
	owner.Name, owner.ClientURLs = copied.Name, copied.ClientURLs
	problems := Judge(facts, cluster.Options{}).Problems
	at := slices.IndexFunc(problems, func(p problem.Problem) bool { return p.Code == problem.CopiedData })
	if at < 0 || !strings.HasPrefix(problems[at].Advice.String(), "on b, check whose data it has") || !strings.Contains(problems[at].Evidence, "the member at c") {
		t.Errorf("the problems are %+v", problems)
	}
}
