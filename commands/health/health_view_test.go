package health

import (
	"testing"

	"github.com/etcdkit/etcdkit/health"
)

func TestTheRowsOfSeparateClustersAreNotJudged(t *testing.T) {
	t.Parallel()
	m := health.Member{ID: 1, Endpoint: "http://a:2379", Reachable: true, Status: &health.Status{LeaderID: 1}}
	r := health.Report{Verdict: health.Unknown, Facts: health.Facts{Members: []health.Member{m}}}
	if got := worstOf(r, m) + ", " + role(r, m); got != "unknown, leader" {
		t.Errorf("got %q", got)
	}
}

func TestTheRoundTripIsThatToTheSlowestMember(t *testing.T) {
	t.Parallel()
	m := health.Member{ID: 1, Metrics: &health.Metrics{}}
	for peer, seconds := range map[string]float64{"a": 0.002, "b": 0.2, "dead": 3} {
		m.Metrics.PeerRoundTrips = append(m.Metrics.PeerRoundTrips, health.Trip{To: peer, Timing: health.Timing{TotalP99Seconds: &seconds}})
	}
	r := health.Report{Facts: health.Facts{Members: []health.Member{m, {ID: 0xa}, {ID: 0xb}}}}
	if got := roundTrip(r, m); got != "200 ms" {
		t.Errorf("got %q", got)
	}
}
