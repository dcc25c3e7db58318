package top

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health"
)

func TestVotersThatWaitForAnElectionDoNotLookDead(t *testing.T) {
	t.Parallel()
	d := cluster()
	d.Tick.Cluster.Alive = 0
	for _, i := range []int{0, 2} {
		d.Tick.Members[i].Reads = &health.Reads{Error: "etcdserver: leader changed"}
	}
	lines, _ := Draw(d, View{}, Screen{Columns: 140, Rows: 24})
	if !strings.Contains(lines[0], "2 of 3 voters answer, reads fail on 2") {
		t.Error(lines[0])
	}
}

func TestAMissingPermissionDoesNotLookLikeAMissingLeader(t *testing.T) {
	t.Parallel()
	d := cluster()
	d.Tick.Cluster.Leader = ""
	for i := range d.Tick.Members {
		d.Tick.Members[i].Status = nil
	}
	lines, _ := Draw(d, View{}, Screen{Columns: 140, Rows: 24})
	if !strings.Contains(lines[0], "refuse to report their status") {
		t.Error(lines[0])
	}
}
