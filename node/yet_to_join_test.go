package node

import (
	"testing"
	"testing/fstest"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestWhoHasYetToJoin(t *testing.T) {
	t.Parallel()
	root := machinetest.New(t, fstest.MapFS{"var/lib/etcdkit-node/20260301T120000Z/job.json": {Data: []byte(`{
		"procedure": "restore", "stamp": "20260301T120000Z", "done": ["` + string(distro.PlaceData) + `"], "clusterID": 11, "lost": ["cp4"],
		"peers": [
			{"name": "cp2", "peerURLs": ["https://10.0.0.2:2380"]},
			{"name": "cp3", "peerURLs": ["https://10.0.0.3:2380"]},
			{"name": "cp4", "peerURLs": ["https://10.0.0.4:2380"]}
		]}`)}})
	began := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	learner, moved := cp(3), cp(7)
	learner.Learner, moved.Name = true, "cp3"
	for name, tc := range map[string]struct {
		cluster uint64
		members []Peer
		after   time.Duration
		want    string
	}{
		"nobody has joined": {newCluster, nil, time.Minute, "cp2, cp3"},
		"one has joined":    {newCluster, []Peer{cp(2)}, 23 * time.Hour, "cp3"},
		"one is a learner":  {newCluster, []Peer{cp(2), learner}, time.Minute, "cp3"},
		"all have joined":   {newCluster, []Peer{cp(2), cp(3)}, time.Minute, ""},
		"a new address":     {newCluster, []Peer{cp(2), moved}, time.Minute, ""},
		"after a day":       {newCluster, nil, 25 * time.Hour, ""},
		"another cluster":   {oldCluster, nil, time.Minute, ""},
	} {
		n := firstNode(false).Node
		n.DataDir = t.TempDir()
		cluster := etcd.Roster{Cluster: tc.cluster, Members: append(tc.members, cp(1))}
		if got := namesOf(ondisk.Files{Root: root, Node: n}.YetToJoin(t.Context(), cluster, began.Add(tc.after))); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
