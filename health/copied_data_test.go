package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestANameThatACopyHasOverwrittenLeadsToTheNodeOfTheCopy(t *testing.T) {
	t.Parallel()
	facts := sound()
	facts.local.Node = distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "a", DataDir: "/var/lib/etcd", PeerURLs: []string{"http://a:2380"}}
	copied, owner := &facts.Members[1], &facts.Members[2]
	down(copied)
	down(owner)
	copied.PeerURLs, owner.PeerURLs = []string{"http://b:2380"}, []string{"http://c:2380"}
	owner.Name, owner.ClientURLs = copied.Name, copied.ClientURLs
	problems := Judge(facts, Options{}).Problems
	at := slices.IndexFunc(problems, func(p Problem) bool { return p.Code == problem.CopiedData })
	if at < 0 || !strings.HasPrefix(problems[at].Advice.String(), "on b, check whose data it has") || !strings.Contains(problems[at].Evidence, "the member at c") {
		t.Errorf("the problems are %+v", problems)
	}
}
