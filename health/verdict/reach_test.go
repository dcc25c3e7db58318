package verdict

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestAnEndpointIsStaleOnlyBesideACompleteCluster(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*cluster.Facts)
		want   bool
	}{
		"all members answer":      {func(*cluster.Facts) {}, true},
		"a member is down":        {func(f *cluster.Facts) { factstest.Down(&f.Members[2]) }, false},
		"a server runs there":     {func(f *cluster.Facts) { f.Members[3].Cause = cluster.CauseTLS }, false},
		"the only voter is new":   {func(f *cluster.Facts) { f.Members, f.Cluster.Voters = slices.Delete(f.Members, 1, 3), 1 }, false},
		"a voter has yet to join": {func(f *cluster.Facts) { f.Members, f.Cluster.Voters = slices.Delete(f.Members, 2, 3), 2 }, false},
	} {
		facts := factstest.Sound()
		facts.Members = append(facts.Members, cluster.Member{Endpoint: "http://d:2379", Error: "connection refused", Cause: cluster.CauseRefused})
		tc.change(&facts)
		report := Judge(facts, cluster.Options{})
		isStale := slices.ContainsFunc(report.Problems, func(p problem.Problem) bool { return p.Code == problem.StaleEndpoint })
		if isStale != tc.want || (report.Verdict == Healthy) != tc.want {
			t.Errorf("%s: %s with %+v", name, report.Verdict, report.Problems)
		}
		asksToJoin := slices.ContainsFunc(report.Problems, func(p problem.Problem) bool { return p.Advice.String() == notJoinedNext })
		if asksToJoin != (!isStale && facts.Members[len(facts.Members)-1].Refused()) {
			t.Errorf("%s: the advice is that of %+v", name, report.Problems)
		}
	}
}

// After an outage, the first member that is started looks as if it hangs.
func TestAMemberThatWaitsForQuorumIsNotRestarted(t *testing.T) {
	t.Parallel()
	report := Judge(cluster.Facts{Members: []cluster.Member{
		{Listed: true, ID: 1, Name: "m1", ClientURLs: []string{"http://m1"}, Error: "refused", Cause: cluster.CauseRefused},
		{Listed: true, ID: 2, Name: "m2", ClientURLs: []string{"http://m2"}, Error: "silent", Hint: etcd.HungNext, Cause: cluster.CauseHung},
	}}, cluster.Options{})
	if !slices.ContainsFunc(report.Problems, func(p problem.Problem) bool { return p.Member == "m2" && p.Advice.String() == startingNext }) {
		t.Errorf("%+v", report.Problems)
	}
}
