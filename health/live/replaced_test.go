package live

import (
	"strings"
	"testing"
)

func TestAnotherClusterIsReportedAfterAnOutage(t *testing.T) {
	t.Parallel()
	var before *Tick
	for _, id := range []uint64{1, 0, 1, 0, 2} {
		tick := &Tick{}
		tick.Cluster.ID = id
		tick.continueFrom(before)
		if reported := strings.Contains(tick.Events[len(tick.Events)-1].Text, "ANOTHER CLUSTER"); reported != (id == 2) || reported && len(tick.Course) != 1 {
			t.Errorf("cluster %d: %+v", id, tick.Events)
		}
		before = tick
	}
}
