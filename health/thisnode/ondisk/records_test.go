package ondisk

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/peerports"
)

func TestOnlyTheNewestClusterCountsAsRestored(t *testing.T) {
	t.Parallel()
	restore, rejoin, stop := Record{Procedure: "restore", ClusterID: 1}, Record{Procedure: "rejoin", ClusterID: 1}, Record{Procedure: "stop"}
	for name, tc := range map[string]struct {
		newestFirst []Record
		want        uint64
	}{
		"no job":                  {},
		"stopped after a restore": {[]Record{stop, restore, rejoin}, 1},
		"rejoined since":          {[]Record{rejoin, restore}, 0},
		"rebuilt":                 {[]Record{{Procedure: "rebuild", ClusterID: 2}, restore}, 2},
	} {
		if got := restoredCluster(tc.newestFirst); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

func TestTheMembersOfAForeignSourceAreNoFormerPeers(t *testing.T) {
	t.Parallel()
	peers := []peerports.Peer{{Name: "cp2", PeerURLs: []string{"https://cp2:2380"}}, {Name: "cp8", PeerURLs: []string{"https://cp8:2380"}}}
	job := Record{Peers: peers, SourcePeers: peers[1:]}
	if got := peerports.PlaceOf(job.ownPeers()...).String(); got != "cp2" {
		t.Errorf("after a rehearsal: %s", got)
	}
	job.Continues = []string{"000000000000000c"}
	if got := peerports.PlaceOf(job.ownPeers()...).String(); got != "cp2, cp8" {
		t.Errorf("in a cluster that continues the source: %s", got)
	}
}
