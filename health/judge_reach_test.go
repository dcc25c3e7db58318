package health

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
)

func TestAnEndpointIsStaleOnlyBesideACompleteCluster(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*Facts)
		want   bool
	}{
		"all members answer":      {func(*Facts) {}, true},
		"a member is down":        {func(f *Facts) { down(&f.Members[2]) }, false},
		"a server runs there":     {func(f *Facts) { f.Members[3].cause = causeTLS }, false},
		"the only voter is new":   {func(f *Facts) { f.Members, f.Cluster.Voters = slices.Delete(f.Members, 1, 3), 1 }, false},
		"a voter has yet to join": {func(f *Facts) { f.Members, f.Cluster.Voters = slices.Delete(f.Members, 2, 3), 2 }, false},
	} {
		facts := sound()
		facts.Members = append(facts.Members, Member{Endpoint: "http://d:2379", Error: "connection refused", cause: causeRefused})
		tc.change(&facts)
		report := Judge(facts, Options{})
		isStale := slices.ContainsFunc(report.Problems, func(p Problem) bool { return p.Code == problem.StaleEndpoint })
		if isStale != tc.want || (report.Verdict == Healthy) != tc.want {
			t.Errorf("%s: %s with %+v", name, report.Verdict, report.Problems)
		}
	}
}
