package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestVoting(t *testing.T) {
	for name, tc := range map[string]struct {
		voting         Voting
		quorum, canErr int
		serves         bool
	}{
		"one voter":               {Voting{Voters: 1, Alive: 1}, 1, 0, true},
		"two tolerate no failure": {Voting{Voters: 2, Alive: 2}, 2, 0, true},
		"three tolerate one":      {Voting{Voters: 3, Alive: 3}, 2, 1, true},
		"four tolerate one":       {Voting{Voters: 4, Alive: 4}, 3, 1, true},
		"five tolerate two":       {Voting{Voters: 5, Alive: 5}, 3, 2, true},
		"three with one dead":     {Voting{Voters: 3, Alive: 2}, 2, 0, true},
		"three with two dead":     {Voting{Voters: 3, Alive: 1}, 2, 0, false},
		"one voter, and a second one that has not started (etcd-io/etcd#11633)": {Voting{Voters: 1, Alive: 1}.With(false), 2, 0, false},
		"removing the dead voter of three":                                      {Voting{Voters: 3, Alive: 2}.Without(Life{Seen: true}), 2, 0, true},
		"removing a voter that is alive, with one of three dead":                {Voting{Voters: 3, Alive: 2}.Without(Life{Alive: true, Seen: true}), 2, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			v := tc.voting
			if v.Quorum() != tc.quorum || v.CanLose() != tc.canErr || v.Serves() != tc.serves {
				t.Errorf("%v: quorum %d, tolerates %d, serves %v; want %d, %d, %v", v, v.Quorum(), v.CanLose(), v.Serves(), tc.quorum, tc.canErr, tc.serves)
			}
		})
	}
}

// Without quorum, the advice names the voters to start. If the cluster may have quorum, there is none.
func TestLostQuorum(t *testing.T) {
	t.Parallel()
	failed := func(m *Member) { m.Reads = &Reads{Error: "timeout"} }
	for name, tc := range map[string]struct {
		voters    int
		answering int // the first ones, whose reads fail
		change    func(*Facts)
		why, next string // the beginning of each
	}{
		"one of three answers":  {3, 1, nil, "quorum is lost: 1 of 3 voters answers, 2 are needed", "start etcd on m2 or m3\n"},
		"one of two answers":    {2, 1, nil, "quorum is lost: 1 of 2 voters answers, 2 are needed", "start etcd on m2\n"},
		"two of five answer":    {5, 2, nil, "quorum is lost: 2 of 5 voters answer, 3 are needed", "start etcd on m3, m4 or m5\n"},
		"one of five answers":   {5, 1, nil, "quorum is lost: 1 of 5 voters answers, 3 are needed", "start etcd on 2 of m2, m3, m4 and m5\n"},
		"one of four answers":   {4, 1, func(f *Facts) { f.Members[3].Learner = true }, "quorum is lost: 1 of 3 voters answers", "start etcd on m2 or m3\n"},
		"one of two hangs":      {2, 1, func(f *Facts) { f.Members[1].cause = causeOther }, "quorum is lost", "start or resume etcd on m2\n"},
		"none has a leader":     {3, 3, nil, "the cluster has no leader: 3 of 3 voters answer", "check the network"},
		"reads time out":        {3, 3, func(f *Facts) { f.Members[0].Status.LeaderID = 1 }, "", ""},
		"a read succeeds":       {3, 1, func(f *Facts) { f.Members[0].Reads = &Reads{Count: 1} }, "", ""},
		"another served a read": {3, 1, func(f *Facts) { f.Members[0].Reads.elsewhere = true }, "", ""},
		"no voter answers":      {3, 0, nil, "", ""},
		"some were not asked":   {3, 1, func(f *Facts) { f.Members[2].Error = NotAsked }, "", ""},
		"no reads were tried":   {3, 1, func(f *Facts) { f.Members[0].Reads, f.Members[0].Status.LeaderID = nil, 1 }, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f Facts
			for i := range tc.voters {
				m := Member{Name: fmt.Sprint("m", i+1), ID: uint64(i + 1), Listed: true, Error: "connection refused", cause: causeRefused}
				if i < tc.answering {
					m.Error, m.Reachable, m.Status = "", true, &Status{}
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
