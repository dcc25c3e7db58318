package maintain

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Behind a load balancer, each request can reach another member. etcdkit asks the members at their
// own URLs, so a healthy cluster is always reported as healthy.
func TestAHealthyClusterBehindALoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := soundWorld(t, 3)
		w.urls["balancer"] = slices.Clone(w.members)
		for range 200 {
			facts, err := ask.Gather(t.Context(), w.tools().Doors, []string{"http://balancer"}, cluster.Options{Reads: 3})
			if report := verdict.Judge(facts, cluster.Options{}); err != nil || report.Verdict != verdict.Healthy || facts.Cluster.Alive != 3 {
				t.Fatalf("%v, %s, %d alive: %+v", err, report.Verdict, facts.Cluster.Alive, report.Problems)
			}
		}
	})
}

// Learners and proxies do not return the member list. Without it, commands must not report a lost
// quorum or suggest a restore.
func TestCommandsWithoutTheMemberListReturnErrUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := soundWorld(t, 3)
		w.members[2].m.IsLearner = true
		endpoints := []string{w.members[2].m.ClientURLs[0]}
		facts, gathered := ask.Gather(t.Context(), w.tools().Doors, endpoints, cluster.Options{Reads: 1})
		_, added := GuardAdd(facts, true)
		_, removed := GuardRemove(facts, 1)
		_, recovered := Recover(t.Context(), w.tools(), endpoints, RecoverOptions{Defrag: DefragOptions{GateTimeout: time.Second}})
		_, replaced := Replace(t.Context(), w.tools(), endpoints, ReplaceOptions{Old: "m1", Name: "m9", PeerURLs: []string{"http://new:2380"}})
		_, _, moved := MoveToAny(t.Context(), w.tools(), endpoints)
		if gathered != nil {
			t.Fatal(gathered)
		}
		for what, err := range map[string]error{"add": added, "remove": removed, "recover": recovered, "replace": replaced, "move-leader": moved} {
			if !errors.Is(err, verdict.ErrUnknown) || strings.Contains(hint.Of(err), "restore") {
				t.Errorf("%s: %v, hint %q; want ErrUnknown, and no hint about a restore", what, err, hint.Of(err))
			}
		}
	})
}

// A voter whose peer URLs are all replaced may be cut off from the others.
func TestNewPeerURLsMustNotCostQuorum(t *testing.T) {
	for name, tc := range map[string]struct {
		members int
		dead    bool // the last member
		urls    func(old []string) []string
		refused bool
	}{
		"the only voter":                      {members: 1, urls: func([]string) []string { return []string{"http://new:2380"} }},
		"one of two":                          {members: 2, urls: func([]string) []string { return []string{"http://new:2380"} }, refused: true},
		"one of two, beside its old URL":      {members: 2, urls: func(old []string) []string { return append(old, "http://new:2380") }},
		"one of three":                        {members: 3, urls: func([]string) []string { return []string{"http://new:2380"} }},
		"one of three, while another is dead": {members: 3, dead: true, urls: func([]string) []string { return []string{"http://new:2380"} }, refused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, endpoints := soundWorld(t, tc.members)
			w.members[tc.members-1].dead = tc.dead
			facts, err := ask.Gather(t.Context(), w.tools().Doors, endpoints, cluster.Options{Reads: 1})
			if err != nil {
				t.Fatal(err)
			}
			first := w.members[0].m
			_, err = GuardUpdate(facts, first.ID, tc.urls(slices.Clone(first.PeerURLs)))
			if errors.Is(err, ErrRefused) != tc.refused {
				t.Errorf("%s: %v, want refused: %v", name, err, tc.refused)
			}
		})
	}
}

// A learner can be replaced although etcd allows only one learner.
func TestALearnerCanBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 4)
		w.members[3].m.IsLearner, w.members[3].dead = true, true
		out, err := Replace(t.Context(), w.tools(), endpoints[:3], ReplaceOptions{Old: "m4", Name: "m4", PeerURLs: w.members[3].m.PeerURLs, DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		if len(out.Plan) != 3 {
			t.Errorf("plan %+v; want remove, add, promote", out.Plan)
		}
		_, err = Replace(t.Context(), w.tools(), endpoints[:3], ReplaceOptions{Old: "m1", Name: "m9", PeerURLs: []string{"http://new:2380"}, DryRun: true})
		if !errors.Is(err, ErrRefused) {
			t.Errorf("another member, while the cluster has a learner: %v, want a refusal", err)
		}
	})
}

// This host reaches only the load balancer. Whoever answers there, each check has the same result.
func TestAClusterThatIsOnlyReachedThroughALoadBalancer(t *testing.T) {
	for _, advertised := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := soundWorld(t, 3)
			clear(w.urls)
			w.urls["balancer"] = slices.Clone(w.members)
			for _, s := range w.members {
				if advertised {
					s.m.ClientURLs = []string{"http://balancer"}
				}
			}
			opts := cluster.Options{Reads: 3}
			for i := range 200 {
				report, err := health.Check(t.Context(), w.tools().Doors, []string{"http://balancer"}, opts)
				if err != nil || report.Verdict != verdict.Degraded || len(report.Members) != 4 || verdict.Hidden(report.Facts) == "" {
					t.Fatalf("%v, %s: %+v", err, report.Verdict, report.Problems)
				}
				for _, m := range report.Listed() {
					if _, err := GuardRemove(report.Facts, m.ID); m.Reachable || !cluster.MayLive(report.Facts, m) || err == nil {
						t.Fatalf("%s is seen, counts as dead, or may be removed: %+v", m.Name, m)
					}
				}
				opts.Previous = nil
				if i%10 > 0 {
					opts.Previous = &report.Facts
				}
			}
		})
	}
}

// The members also advertise a load balancer, which sends all requests to one of them at the moment.
func TestAMemberIsNotAddressedThroughAURLThatOthersAdvertise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := soundWorld(t, 3)
		w.urls["balancer"] = w.members[:1]
		for _, s := range w.members {
			s.m.ClientURLs = append(s.m.ClientURLs, "http://balancer")
		}
		facts, err := ask.Gather(t.Context(), w.tools().Doors, []string{"http://balancer", w.members[0].m.ClientURLs[0]}, cluster.Options{Reads: 1})
		if err != nil || facts.Cluster.Alive != 3 || slices.ContainsFunc(facts.Members, func(m cluster.Member) bool { return m.Endpoint == "http://balancer" }) {
			t.Errorf("%v: %+v", err, facts.Members)
		}
	})
}

// Only the first member answers at a URL of its own. The others may be behind the load balancer.
func TestAMemberBehindALoadBalancerDoesNotCountAsDead(t *testing.T) {
	own, hidden := []string{"http://a"}, cluster.Member{ID: 2, Listed: true, ClientURLs: []string{"http://b"}, Error: "timeout"}
	facts := cluster.Facts{Members: []cluster.Member{{ID: 1, Listed: true, Reachable: true, Endpoint: own[0], ClientURLs: own}, hidden, {Balancer: true, Reachable: true}}}
	if !cluster.MayLive(facts, hidden) {
		t.Error("it counts as dead")
	}
}
