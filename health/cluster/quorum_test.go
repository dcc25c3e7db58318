package cluster_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestVoting(t *testing.T) {
	for name, tc := range map[string]struct {
		voting         cluster.Voting
		quorum, canErr int
		serves         bool
	}{
		"one voter":               {cluster.Voting{Voters: 1, Alive: 1}, 1, 0, true},
		"two tolerate no failure": {cluster.Voting{Voters: 2, Alive: 2}, 2, 0, true},
		"three tolerate one":      {cluster.Voting{Voters: 3, Alive: 3}, 2, 1, true},
		"four tolerate one":       {cluster.Voting{Voters: 4, Alive: 4}, 3, 1, true},
		"five tolerate two":       {cluster.Voting{Voters: 5, Alive: 5}, 3, 2, true},
		"three with one dead":     {cluster.Voting{Voters: 3, Alive: 2}, 2, 0, true},
		"three with two dead":     {cluster.Voting{Voters: 3, Alive: 1}, 2, 0, false},
		"one voter, and a second one that has not started (etcd-io/etcd#11633)": {cluster.Voting{Voters: 1, Alive: 1}.With(false), 2, 0, false},
		"removing the dead voter of three":                                      {cluster.Voting{Voters: 3, Alive: 2}.Without(cluster.Life{Seen: true}), 2, 0, true},
		"removing a voter that is alive, with one of three dead":                {cluster.Voting{Voters: 3, Alive: 2}.Without(cluster.Life{Alive: true, Seen: true}), 2, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			v := tc.voting
			if v.Quorum() != tc.quorum || v.CanLose() != tc.canErr || v.Serves() != tc.serves {
				t.Errorf("%v: quorum %d, tolerates %d, serves %v; want %d, %d, %v", v, v.Quorum(), v.CanLose(), v.Serves(), tc.quorum, tc.canErr, tc.serves)
			}
		})
	}
}

func TestVotingAfterAChange(t *testing.T) {
	t.Parallel()
	v := cluster.Voting{Voters: 3, Alive: 1, Unseen: 1} // the third voter answers, but is not alive
	for name, tc := range map[string]struct{ got, want cluster.Voting }{
		"without a voter alive":  {v.Without(cluster.Life{Alive: true, Seen: true}), cluster.Voting{Voters: 2, Alive: 0, Unseen: 1}},
		"without a silent voter": {v.Without(cluster.Life{}), cluster.Voting{Voters: 2, Alive: 1}},
		"without a broken voter": {v.Without(cluster.Life{Seen: true}), cluster.Voting{Voters: 2, Alive: 1, Unseen: 1}},
		"with a started voter":   {v.With(true), cluster.Voting{Voters: 4, Alive: 2, Unseen: 1}},
		"with an unstarted one":  {v.With(false), cluster.Voting{Voters: 4, Alive: 1, Unseen: 1}},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, tc.got, tc.want)
		}
	}
	if text := v.String(); !strings.Contains(text, "1 not seen") {
		t.Errorf("%q does not mention the voter that was not seen", text)
	}
	if text := (cluster.Voting{Voters: 3, Alive: 3}).String(); strings.Contains(text, "not seen") {
		t.Errorf("%q mentions voters that were not seen", text)
	}
}

// Voters that did not answer this host are counted separately. An endpoint that is not in the member
// list has no vote.
func TestWhichVotersAreCounted(t *testing.T) {
	t.Parallel()
	facts := factstest.Sound()
	factstest.Down(&facts.Members[1])
	factstest.Down(&facts.Members[2])
	facts.Members[2].Listed = false
	if got, want := cluster.VotingOf(facts.Members), (cluster.Voting{Voters: 2, Alive: 1, Unseen: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got, want := cluster.AliveFirst(facts), "start or repair these voters first: b (0000000000000002)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
