package health

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestTheRowsOfSeparateClustersAreNotJudged(t *testing.T) {
	t.Parallel()
	m := cluster.Member{ID: 1, Endpoint: "http://a:2379", Reachable: true, Status: &cluster.Status{LeaderID: 1}}
	r := verdict.Report{Verdict: verdict.Unknown, Members: []cluster.Member{m}}
	if got := worstOf(r, m) + ", " + role(r, m); got != "unknown, leader" {
		t.Errorf("got %q", got)
	}
}

func TestTheRoundTripIsThatToTheSlowestMember(t *testing.T) {
	t.Parallel()
	m := cluster.Member{ID: 1, Metrics: &cluster.Metrics{}}
	for peer, seconds := range map[string]float64{"a": 0.002, "b": 0.2, "dead": 3} {
		m.Metrics.PeerRoundTrips = append(m.Metrics.PeerRoundTrips, cluster.Trip{To: peer, TotalP99Seconds: &seconds})
	}
	r := verdict.Report{Members: []cluster.Member{m, {ID: 0xa}, {ID: 0xb}}}
	if got := roundTrip(r, m); got != "200 ms" {
		t.Errorf("got %q", got)
	}
}
