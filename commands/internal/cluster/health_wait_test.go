package cluster

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health"
)

func TestWaitEndsInTheMiddleOfARollingUpgrade(t *testing.T) {
	t.Parallel()
	judge := func(versions ...string) health.Report {
		facts := healthyCluster().Facts
		for i, version := range versions {
			facts.Members[i].Status.Version = version
			facts.Members[i].Metrics = nil
		}
		return health.Judge(facts, health.Options{})
	}
	mixed := judge("3.6.16", "3.7.3", "3.7.3")
	if err := stillAwaited(mixed); mixed.Verdict != health.Degraded || err != nil {
		t.Errorf("mixed versions are %s, and the wait continues for: %v", mixed.Verdict, err)
	}
	if err := stillAwaited(judge("3.5.0", "3.6.16", "3.6.16")); err == nil || !strings.Contains(err.Error(), "lose consistency") {
		t.Errorf("the wait continues for %v, want the bug of 3.5.0", err)
	}
}
