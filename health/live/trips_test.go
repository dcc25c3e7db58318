package live

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// The p99 since the start of etcd can be that of an outage long ago.
func TestARoundTripStaysUntilEtcdMeasuresItAgain(t *testing.T) {
	t.Parallel()
	var h history
	for i, step := range []struct {
		sample *float64
		want   float64
	}{{nil, 0}, {new(0.002), 0.002}, {nil, 0.002}, {new(0.004), 0.004}} {
		h.addTrips([]cluster.Trip{{To: "a", SampleP99Seconds: step.sample, TotalP99Seconds: new(3.2)}})
		if h.trips["a"] != step.want {
			t.Errorf("step %d: got %v, want %v", i, h.trips["a"], step.want)
		}
	}
}

func TestASilentMemberDoesNotRaiseTheRevisionRate(t *testing.T) {
	t.Parallel()
	var m Monitor
	report := func(began, read, revision int64) verdict.Report {
		member := cluster.Member{Status: &cluster.Status{Revision: revision, ReadAt: time.Unix(read, 0)}}
		return verdict.Report{Time: time.Unix(began, 0), Members: []cluster.Member{member}}
	}
	m.add(report(10, 10, 100))
	if got := m.add(report(12, 14, 140)).RevisionRate; got != 10 {
		t.Errorf("got %v revisions a second, want 10", got)
	}
}
