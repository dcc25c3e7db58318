package node

import "testing"

func TestOnlyTheNewestClusterCountsAsRestored(t *testing.T) {
	t.Parallel()
	restore, rejoin, stop := &Job{Procedure: Restore, ClusterID: 1}, &Job{Procedure: Rejoin, ClusterID: 1}, &Job{Procedure: Stop}
	for name, tc := range map[string]struct {
		newestFirst []*Job
		want        uint64
	}{
		"no job":                  {},
		"stopped after a restore": {[]*Job{stop, restore, rejoin}, 1},
		"rejoined since":          {[]*Job{rejoin, restore}, 0},
		"rebuilt":                 {[]*Job{{Procedure: Rebuild, ClusterID: 2}, restore}, 2},
	} {
		if got := restoredCluster(tc.newestFirst); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
