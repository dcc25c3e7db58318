package thisnode

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/distro"
)

func TestTheMemberListIsUpdatedOnlyWithQuorum(t *testing.T) {
	t.Parallel()
	for hasQuorum, want := range map[bool]string{true: "--peer-urls https://a:2380", false: "put http back in --listen-peer-urls"} {
		f := Facts{
			Node:     distro.Node{EtcdFlags: distro.Settings{"listen-peer-urls": "https://0.0.0.0:2380"}},
			Member:   cluster.Member{Listed: true, PeerURLs: []string{"http://a:2380"}},
			HasPeers: true, HasQuorum: hasQuorum,
		}
		got := f.membership()
		if len(got) != 1 || !strings.Contains(got[0].Advice.String(), want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
