package thisnode

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestTheAddressOfAnotherMemberIsNotAdvisedForThisNode(t *testing.T) {
	t.Parallel()
	const own, other = "192.0.2.1", "192.0.2.2" // reserved for examples
	if !isForeign(t.Context(), other) {
		t.Skip("this machine can listen at any address")
	}
	for _, flag := range []string{"listen-peer-urls", "listen-client-urls"} {
		n := distro.Node{Etcd: distro.Service{Manager: distro.Systemd}, MemberName: "cp1", DataDir: "/data", PeerURLs: []string{"https://" + own + ":2380"}}
		f := Facts{Node: n, State: Silent, isStopped: true}
		f.Node.EtcdFlags = map[string]string{flag: "https://" + other + ":2380"}
		f.Member.PeerURLs = f.Node.PeerURLs
		f.Others = []cluster.Member{{Name: "cp2", PeerURLs: []string{"https://" + other + ":2380"}}}
		f.move = f.findMove(t.Context(), fstest.MapFS{})
		got := fmt.Sprint(Judge(f).Silence)
		if !strings.Contains(got, "the address of the member cp2") || !strings.Contains(got, "put the address of this node") || strings.Contains(got, "give it") {
			t.Errorf("--%s: got %s", flag, got)
		}
	}
}
