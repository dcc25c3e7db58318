package cluster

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
