package verdict

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// Without quorum, the advice names the voters to start. If the cluster may have quorum, there is none.
func TestLostQuorum(t *testing.T) {
	t.Parallel()
	failed := func(m *cluster.Member) { m.Reads = &cluster.Reads{Error: "timeout"} }
	for name, tc := range map[string]struct {
		voters    int
		answering int // the first ones, whose reads fail
		change    func(*cluster.Facts)
		why, next string // the beginning of each
	}{
		"one of three answers":  {3, 1, nil, "quorum is lost: 1 of 3 voters answers, 2 are needed", "start etcd on m2 or m3\n"},
		"one of two answers":    {2, 1, nil, "quorum is lost: 1 of 2 voters answers, 2 are needed", "start etcd on m2\n"},
		"two of five answer":    {5, 2, nil, "quorum is lost: 2 of 5 voters answer, 3 are needed", "start etcd on m3, m4 or m5\n"},
		"one of five answers":   {5, 1, nil, "quorum is lost: 1 of 5 voters answers, 3 are needed", "start etcd on 2 of m2, m3, m4 and m5\n"},
		"one of four answers":   {4, 1, func(f *cluster.Facts) { f.Members[3].Learner = true }, "quorum is lost: 1 of 3 voters answers", "start etcd on m2 or m3\n"},
		"one of two hangs":      {2, 1, func(f *cluster.Facts) { f.Members[1].Cause = cluster.CauseOther }, "quorum is lost", "start or resume etcd on m2\n"},
		"none has a leader":     {3, 3, nil, "the cluster has no leader: 3 of 3 voters answer", "check the network"},
		"reads time out":        {3, 3, func(f *cluster.Facts) { f.Members[0].Status.LeaderID = 1 }, "", ""},
		"a read succeeds":       {3, 1, func(f *cluster.Facts) { f.Members[0].Reads = &cluster.Reads{Count: 1} }, "", ""},
		"another served a read": {3, 1, func(f *cluster.Facts) { f.Members[0].Reads.Elsewhere = true }, "", ""},
		"no voter answers":      {3, 0, nil, "", ""},
		"some were not asked":   {3, 1, func(f *cluster.Facts) { f.Members[2].Error = cluster.NotAsked }, "", ""},
		"no reads were tried":   {3, 1, func(f *cluster.Facts) { f.Members[0].Reads, f.Members[0].Status.LeaderID = nil, 1 }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f cluster.Facts
			for i := range tc.voters {
				m := cluster.Member{Name: fmt.Sprint("m", i+1), ID: uint64(i + 1), Listed: true, Error: "connection refused", Cause: cluster.CauseRefused}
				if i < tc.answering {
					m.Error, m.Reachable, m.Status = "", true, &cluster.Status{}
					failed(&m)
				}
				f.Members = append(f.Members, m)
			}
			if tc.change != nil {
				tc.change(&f)
			}
			why, next := LostQuorum(f)
			if !strings.HasPrefix(why, tc.why) || !strings.HasPrefix(next, tc.next) || (why == "") != (tc.why == "") {
				t.Errorf("got %q and %q, want %q and %q", why, next, tc.why, tc.next)
			}
		})
	}
}

func TestTwoVotersTolerateNoFailure(t *testing.T) {
	members := factstest.Sound().Members[:2]
	report := Judge(cluster.Facts{Members: members}, cluster.Options{})
	found := false
	for _, p := range report.Problems {
		found = found || (p.Severity == problem.Info && strings.Contains(p.Evidence, "2 voters tolerate 0 failures"))
	}
	if !found {
		t.Errorf("no problem reports this: %+v", report.Problems)
	}
	for _, n := range []int{1, 3} {
		for _, p := range Judge(cluster.Facts{Members: factstest.Sound().Members[:n]}, cluster.Options{}).Problems {
			if strings.Contains(p.Evidence, "tolerate 0 failures") {
				t.Errorf("%d voters: %s", n, p.Evidence)
			}
		}
	}
}
