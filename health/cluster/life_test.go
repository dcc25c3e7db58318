package cluster_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// A voter is alive if it serves a linearizable read and has a leader. A learner is alive if it has
// applied everything that was committed before the check.
func TestWhenAMemberIsAlive(t *testing.T) {
	t.Parallel()
	follows, lost := &cluster.Status{LeaderID: 1}, &cluster.Status{}
	reads := &cluster.Reads{Count: 1}
	for name, tc := range map[string]struct {
		member      cluster.Member
		alive, seen bool
	}{
		"a voter that serves reads":            {cluster.Member{Reachable: true, Status: follows, Reads: reads}, true, true},
		"a voter whose reads fail":             {cluster.Member{Reachable: true, Status: follows, Reads: &cluster.Reads{Count: 1, Error: "timeout"}}, false, true},
		"a voter that served no read":          {cluster.Member{Reachable: true, Status: follows, Reads: &cluster.Reads{}}, false, true},
		"a voter without reads":                {cluster.Member{Reachable: true, Status: follows}, false, true},
		"a voter without a leader":             {cluster.Member{Reachable: true, Status: lost, Reads: reads}, false, true},
		"another member answers at the URL":    {cluster.Member{Reachable: true, Status: follows, Reads: &cluster.Reads{Count: 1, ByOther: true}}, false, false},
		"a voter that reports to be a learner": {cluster.Member{Reachable: true, Status: &cluster.Status{LeaderID: 1, Learner: true}, Reads: reads}, false, true},
		"a silent member":                      {cluster.Member{Error: "refused", Status: follows, Reads: reads}, false, false},
		"a member that was not asked":          {cluster.Member{}, false, false},
		"a refused status without an ID":       {cluster.Member{Reachable: true, Error: "denied", Reads: reads}, false, false},
		"a refused status, reads work":         {cluster.Member{Reachable: true, Error: "denied", Identified: true, Reads: reads}, true, true},
		"a learner's refused status":           {cluster.Member{Reachable: true, Error: "denied", Identified: true, Learner: true, Reads: reads}, false, true},
		"a learner that follows":               {cluster.Member{Reachable: true, Status: follows, Learner: true, Replication: &cluster.Replication{Committed: 9, Applied: 9}}, true, true},
		"a learner one entry behind":           {cluster.Member{Reachable: true, Status: follows, Learner: true, Replication: &cluster.Replication{Committed: 9, Applied: 8}}, false, true},
		"a learner that was not checked":       {cluster.Member{Reachable: true, Status: follows, Learner: true}, false, true},
		"a learner whose check failed":         {cluster.Member{Reachable: true, Status: follows, Learner: true, Replication: &cluster.Replication{Committed: 9, Applied: 9, Error: "x"}}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if life := tc.member.Life(); life.Alive != tc.alive || life.Seen != tc.seen || life.Evidence == "" {
				t.Errorf("got %+v, want alive %t, seen %t", life, tc.alive, tc.seen)
			}
		})
	}
}

// A member that does not answer counts as dead only if another member answers at its own URL:
// behind a load balancer, no member may answer.
func TestMayLive(t *testing.T) {
	t.Parallel()
	url := func(name string) string { return "http://" + name + ":2379" }
	other := func(endpoint string) cluster.Member {
		return cluster.Member{ID: 2, Listed: true, Reachable: true, Endpoint: endpoint, ClientURLs: []string{url("b")}}
	}
	unlisted, silent := other(url("b")), other(url("b"))
	unlisted.Listed, silent.Reachable = false, false
	shared := other(url("a"))
	shared.ClientURLs = append(shared.ClientURLs, url("a"))
	for name, tc := range map[string]struct {
		other cluster.Member
		reads *cluster.Reads
		urls  []string
		want  bool
	}{
		"another answers at its own URL":     {other(url("b")), nil, []string{url("a")}, false},
		"another answers at a load balancer": {other(url("proxy")), nil, []string{url("a")}, true},
		"another answers at a URL of both":   {shared, nil, []string{url("a")}, true},
		"a process of no member answers":     {unlisted, nil, []string{url("a")}, true},
		"no member answers":                  {silent, nil, []string{url("a")}, true},
		"another answered for it":            {other(url("b")), &cluster.Reads{ByOther: true}, []string{url("a")}, true},
		"it was never started":               {silent, nil, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := cluster.Member{ID: 1, Listed: true, Error: "timeout", ClientURLs: tc.urls, Reads: tc.reads}
			if got := cluster.MayLive(cluster.Facts{Members: []cluster.Member{m, tc.other}}, m); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}
