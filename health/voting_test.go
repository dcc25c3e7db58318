package health

import (
	"strings"
	"testing"
)

func TestVotingAfterAChange(t *testing.T) {
	t.Parallel()
	v := Voting{Voters: 3, Alive: 1, Unseen: 1} // the third voter answers, but is not alive
	for name, tc := range map[string]struct{ got, want Voting }{
		"without a voter alive":  {v.Without(Life{Alive: true, Seen: true}), Voting{Voters: 2, Alive: 0, Unseen: 1}},
		"without a silent voter": {v.Without(Life{}), Voting{Voters: 2, Alive: 1}},
		"without a broken voter": {v.Without(Life{Seen: true}), Voting{Voters: 2, Alive: 1, Unseen: 1}},
		"with a started voter":   {v.With(true), Voting{Voters: 4, Alive: 2, Unseen: 1}},
		"with an unstarted one":  {v.With(false), Voting{Voters: 4, Alive: 1, Unseen: 1}},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, tc.got, tc.want)
		}
	}
	if text := v.String(); !strings.Contains(text, "1 not seen") {
		t.Errorf("%q does not mention the voter that was not seen", text)
	}
	if text := (Voting{Voters: 3, Alive: 3}).String(); strings.Contains(text, "not seen") {
		t.Errorf("%q mentions voters that were not seen", text)
	}
}

// A voter is alive if it serves a linearizable read and has a leader. A learner is alive if it has
// applied everything that was committed before the check.
func TestWhenAMemberIsAlive(t *testing.T) {
	t.Parallel()
	follows, lost := &Status{LeaderID: 1}, &Status{}
	reads := &Reads{Count: 1}
	for name, tc := range map[string]struct {
		member      Member
		alive, seen bool
	}{
		"a voter that serves reads":            {Member{Reachable: true, Status: follows, Reads: reads}, true, true},
		"a voter whose reads fail":             {Member{Reachable: true, Status: follows, Reads: &Reads{Count: 1, Error: "timeout"}}, false, true},
		"a voter that served no read":          {Member{Reachable: true, Status: follows, Reads: &Reads{}}, false, true},
		"a voter without reads":                {Member{Reachable: true, Status: follows}, false, true},
		"a voter without a leader":             {Member{Reachable: true, Status: lost, Reads: reads}, false, true},
		"another member answers at the URL":    {Member{Reachable: true, Status: follows, Reads: &Reads{Count: 1, byOther: true}}, false, false},
		"a voter that reports to be a learner": {Member{Reachable: true, Status: &Status{LeaderID: 1, Learner: true}, Reads: reads}, false, true},
		"a silent member":                      {Member{Error: "refused", Status: follows, Reads: reads}, false, false},
		"a member that was not asked":          {Member{}, false, false},
		"a refused status without an ID":       {Member{Reachable: true, Error: "denied", Reads: reads}, false, false},
		"a refused status, reads work":         {Member{Reachable: true, Error: "denied", identified: true, Reads: reads}, true, true},
		"a learner's refused status":           {Member{Reachable: true, Error: "denied", identified: true, Learner: true, Reads: reads}, false, true},
		"a learner that follows":               {Member{Reachable: true, Status: follows, Learner: true, Replication: &Replication{Committed: 9, Applied: 9}}, true, true},
		"a learner one entry behind":           {Member{Reachable: true, Status: follows, Learner: true, Replication: &Replication{Committed: 9, Applied: 8}}, false, true},
		"a learner that was not checked":       {Member{Reachable: true, Status: follows, Learner: true}, false, true},
		"a learner whose check failed":         {Member{Reachable: true, Status: follows, Learner: true, Replication: &Replication{Committed: 9, Applied: 9, Error: "x"}}, false, true},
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
	other := func(endpoint string) Member {
		return Member{ID: 2, Listed: true, Reachable: true, Endpoint: endpoint, ClientURLs: []string{url("b")}}
	}
	unlisted, silent := other(url("b")), other(url("b"))
	unlisted.Listed, silent.Reachable = false, false
	shared := other(url("a"))
	shared.ClientURLs = append(shared.ClientURLs, url("a"))
	for name, tc := range map[string]struct {
		other Member
		reads *Reads
		urls  []string
		want  bool
	}{
		"another answers at its own URL":     {other(url("b")), nil, []string{url("a")}, false},
		"another answers at a load balancer": {other(url("proxy")), nil, []string{url("a")}, true},
		"another answers at a URL of both":   {shared, nil, []string{url("a")}, true},
		"a process of no member answers":     {unlisted, nil, []string{url("a")}, true},
		"no member answers":                  {silent, nil, []string{url("a")}, true},
		"another answered for it":            {other(url("b")), &Reads{byOther: true}, []string{url("a")}, true},
		"it was never started":               {silent, nil, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := Member{ID: 1, Listed: true, Error: "timeout", ClientURLs: tc.urls, Reads: tc.reads}
			if got := MayLive(Facts{Members: []Member{m, tc.other}}, m); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}

// Voters that did not answer this host are counted separately. An endpoint that is not in the member
// list has no vote.
func TestWhichVotersAreCounted(t *testing.T) {
	t.Parallel()
	facts := sound()
	down(&facts.Members[1])
	down(&facts.Members[2])
	facts.Members[2].Listed = false
	if got, want := VotingOf(facts.Members), (Voting{Voters: 2, Alive: 1, Unseen: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got, want := AliveFirst(facts), "start or repair these voters first: b (0000000000000002)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTwoVotersTolerateNoFailure(t *testing.T) {
	members := sound().Members[:2]
	report := Judge(Facts{Members: members}, Options{})
	found := false
	for _, p := range report.Problems {
		found = found || (p.Severity == Info && strings.Contains(p.Evidence, "2 voters tolerate 0 failures"))
	}
	if !found {
		t.Errorf("no problem reports this: %+v", report.Problems)
	}
	for _, n := range []int{1, 3} {
		for _, p := range Judge(Facts{Members: sound().Members[:n]}, Options{}).Problems {
			if strings.Contains(p.Evidence, "tolerate 0 failures") {
				t.Errorf("%d voters: %s", n, p.Evidence)
			}
		}
	}
}
