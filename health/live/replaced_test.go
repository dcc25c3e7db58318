package live

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func TestAnotherClusterIsReportedAfterAnOutage(t *testing.T) {
	t.Parallel()
	var before *Tick
	for _, id := range []uint64{1, 0, 1, 0, 2} {
		tick := &Tick{}
		tick.Cluster.ID = id
		tick.continueFrom(before)
		if reported := strings.Contains(tick.Events[len(tick.Events)-1].Text, "ANOTHER CLUSTER"); reported != (id == 2) || (reported && len(tick.Course) != 1) {
			t.Errorf("cluster %d: %+v", id, tick.Events)
		}
		before = tick
	}
}

func TestARevisionThatGoesBackIsReported(t *testing.T) {
	t.Parallel()
	var before *Tick
	for _, status := range []*cluster.Status{{Revision: 31, LeaderID: 1}, nil, {Revision: 1, LeaderID: 1}} {
		tick := &Tick{Load: make([]Load, 1)}
		tick.Members = []cluster.Member{{ID: 1, Name: "a", Reachable: true, Status: status, Reads: &cluster.Reads{Count: 1}}}
		tick.continueFrom(before)
		before = tick
	}
	if got := before.Events[len(before.Events)-1].Text; got != "the revision of a went back from 31 to 1" {
		t.Error(got)
	}
}
