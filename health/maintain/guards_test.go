package maintain

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// A change of the members is refused if the cluster would lose quorum, or has none.
func TestWhichChangesOfMembersAreRefused(t *testing.T) {
	t.Parallel()
	only := func(f *cluster.Facts) { f.Members = f.Members[:1] }
	deadC := func(f *cluster.Facts) { factstest.Down(&f.Members[2]) }
	learnerC := func(f *cluster.Facts) {
		m := &f.Members[2]
		m.Learner, m.Status.Learner, m.Reads, m.Replication = true, true, nil, &cluster.Replication{}
	}
	lateC := func(f *cluster.Facts) { learnerC(f); f.Members[2].Replication.Committed = 1 }
	five := func(f *cluster.Facts) {
		for id, name := range map[uint64]string{4: "d", 5: "e"} {
			m := factstest.Sound().Members[1]
			m.ID, m.Name = id, name
			f.Members = append(f.Members, m)
		}
	}
	alone := func(f *cluster.Facts) { factstest.Down(&f.Members[1]); factstest.Down(&f.Members[2]) }
	add := func(learner bool) func(cluster.Facts) (Change, error) {
		return func(f cluster.Facts) (Change, error) { return GuardAdd(f, learner) }
	}
	remove := func(id uint64) func(cluster.Facts) (Change, error) {
		return func(f cluster.Facts) (Change, error) { return GuardRemove(f, id) }
	}
	promote := func(id uint64) func(cluster.Facts) (Change, error) {
		return func(f cluster.Facts) (Change, error) { return GuardPromote(f, id) }
	}
	update := func(id uint64, urls ...string) func(cluster.Facts) (Change, error) {
		return func(f cluster.Facts) (Change, error) { return GuardUpdate(f, id, urls) }
	}
	for name, tc := range map[string]struct {
		change        func(*cluster.Facts)
		guard         func(cluster.Facts) (Change, error)
		voters, alive int // after the change
		err           error
		next          string
	}{
		"add a fourth voter":                      {nil, add(false), 4, 3, nil, ""},
		"add a second voter":                      {only, add(false), 2, 1, ErrRefused, "add it as a learner"},
		"add a voter while a voter is down":       {deadC, add(false), 4, 2, ErrRefused, "start or repair these voters first: c"},
		"add a learner to one voter":              {only, add(true), 1, 1, nil, ""},
		"add a learner while a voter is down":     {deadC, add(true), 3, 2, ErrRefused, "etcdkit member remove 0000000000000003"},
		"add a learner without quorum":            {func(f *cluster.Facts) { alone(f); f.Members[0].Reads = &cluster.Reads{Error: "timeout"} }, add(true), 3, 0, ErrRefused, "start or resume etcd on b or c"},
		"add a learner, most voters are hidden":   {alone, add(true), 3, 1, ErrRefused, verdict.ElsewhereNext},
		"add a learner to an unknown cluster":     {func(f *cluster.Facts) { f.Members = nil }, add(true), 0, 0, verdict.ErrUnknown, "the endpoint of a voter"},
		"add a learner while one of five is down": {func(f *cluster.Facts) { five(f); deadC(f) }, add(true), 5, 4, nil, ""},
		"add a learner to an older release while a learner and a voter are down": {func(f *cluster.Facts) {
			five(f)
			deadC(f)
			factstest.Down(&f.Members[1])
			f.Members[1].Learner, f.Members[0].Status.Version = true, "3.6.10"
		}, add(true), 4, 3, ErrRefused, "etcdkit member remove 0000000000000003"},
		"remove the first member":               {nil, remove(1), 2, 2, nil, ""},
		"remove one of three":                   {nil, remove(3), 2, 2, nil, ""},
		"remove the dead one of three":          {deadC, remove(3), 2, 2, nil, ""},
		"remove a living one beside a dead one": {deadC, remove(2), 2, 1, ErrRefused, "start or repair these voters first: c"},
		"remove a learner":                      {learnerC, remove(3), 2, 2, nil, ""},
		"remove an unknown member":              {nil, remove(9), 3, 3, cluster.ErrNoMember, ""},
		"remove a member of an unknown cluster": {func(f *cluster.Facts) { f.Members = nil }, remove(9), 0, 0, verdict.ErrUnknown, ""},
		"remove an endpoint that is no member":  {func(f *cluster.Facts) { f.Members[2].Listed = false }, remove(3), 2, 2, cluster.ErrNoMember, ""},
		"promote a learner":                     {learnerC, promote(3), 3, 3, nil, ""},
		"promote a learner that is behind":      {lateC, promote(3), 3, 2, errNotAlive, "etcdkit member promote 0000000000000003 --wait"},
		"promote a late learner beside one":     {func(f *cluster.Facts) { lateC(f); f.Members = slices.Delete(f.Members, 1, 2) }, promote(3), 2, 1, ErrRefused, "add a member first"},
		"promote the first member":              {nil, promote(1), 3, 3, nil, ""},
		"promote a voter":                       {nil, promote(3), 3, 3, nil, ""},
		"promote an unknown member":             {nil, promote(9), 3, 3, cluster.ErrNoMember, ""},
		"move one of three to another URL":      {nil, update(3, "http://new:2380"), 3, 2, nil, ""},
		"move one beside a dead one":            {deadC, update(2, "http://new:2380"), 3, 1, ErrRefused, "--peer-urls http://b:2380,http://new:2380"},
		"give it a second URL":                  {deadC, update(2, "http://new:2380", "http://b:2380"), 3, 2, nil, ""},
		"move the dead one":                     {deadC, update(3, "http://new:2380"), 3, 2, nil, ""},
		"move the only voter":                   {only, update(1, "http://new:2380"), 1, 1, nil, ""},
		"move a learner":                        {learnerC, update(3, "http://new:2380"), 2, 2, nil, ""},
		"move an unknown member":                {nil, update(9, "http://new:2380"), 3, 3, cluster.ErrNoMember, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factstest.Sound()
			for i := range facts.Members {
				facts.Members[i].PeerURLs = []string{"http://" + facts.Members[i].Name + ":2380"}
			}
			if tc.change != nil {
				tc.change(&facts)
			}
			for i, name := range []string{"a", "b", "c"}[:min(3, len(facts.Members))] { // down has removed it
				if facts.Members[i].PeerURLs == nil {
					facts.Members[i].PeerURLs = []string{"http://" + name + ":2380"}
				}
			}
			c, err := tc.guard(facts)
			if !errors.Is(err, tc.err) || !strings.Contains(hint.Of(err), tc.next) {
				t.Errorf("got %v (%s), want %v (%s)", err, hint.Of(err), tc.err, tc.next)
			}
			if c.After.Voters != tc.voters || c.After.Alive != tc.alive {
				t.Errorf("afterwards %s, want %d voters, %d alive", c.After, tc.voters, tc.alive)
			}
		})
	}
}

// The releases that accept a new member only while all voters are up (etcd-io/etcd#21640).
func TestWhichReleasesWantAllVoters(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]bool{
		"3.4.40": true, "3.5.29": true, "3.5.30": false, "3.5.99": false, "3.6.0": true, "3.6.10": true, "3.6.11": false, "3.7.0": false, "unknown": false,
	} {
		if got := !etcd.HasRoom(4, 5, version); got != want {
			t.Errorf("%s: got %t, want %t", version, got, want)
		}
	}
}

// The new member may not have the peer URL of a third one, unless an earlier run has added it.
func TestThePeerURLOfANewMemberIsFree(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change  func(c *cluster.Member)
		refused bool
	}{
		"nobody has it":                {func(*cluster.Member) {}, false},
		"a voter has it":               {func(c *cluster.Member) { c.PeerURLs = []string{"http://new:2380"} }, true},
		"a learner of that name":       {func(c *cluster.Member) { c.PeerURLs, c.Learner, c.Name = []string{"http://new:2380"}, true, "d" }, false},
		"a learner without a name":     {func(c *cluster.Member) { c.PeerURLs, c.Learner, c.Name = []string{"http://new:2380"}, true, "" }, false},
		"a learner of another name":    {func(c *cluster.Member) { c.PeerURLs, c.Learner = []string{"http://new:2380"}, true }, true},
		"the old member has it":        {func(c *cluster.Member) { c.PeerURLs, c.ID = []string{"http://new:2380"}, 1 }, false},
		"something else answers there": {func(c *cluster.Member) { c.PeerURLs, c.Listed = []string{"http://new:2380"}, false }, false},
	} {
		facts := factstest.Sound()
		tc.change(&facts.Members[2])
		r := &replacement{request: ReplaceOptions{Name: "d", PeerURLs: []string{"http://new:2380"}}}
		if err := r.unclaimed(facts, facts.Members[0]); errors.Is(err, ErrRefused) != tc.refused {
			t.Errorf("%s: got %v, want refused: %t", name, err, tc.refused)
		}
	}
}

// While alarm CORRUPT is armed, a recovery is refused. The next step depends on whether the member
// still belongs to the cluster.
func TestAnArmedCORRUPTIsExplained(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		members    []uint64 // with the alarm
		says, next string
		replaced   int // number of members that the hint replaces
	}{
		"no alarm":                   {nil, "", "", 0},
		"a member":                   {[]uint64{2}, "on b:", "etcdkit member replace 0000000000000002", 1},
		"a removed member":           {[]uint64{9}, "for the removed member 0000000000000009", verdict.GoneNext, 0},
		"a member and a removed one": {[]uint64{2, 9}, "on b, 0000000000000009:", "etcdkit member replace 0000000000000002", 1},
	} {
		facts := factstest.Sound()
		for _, id := range tc.members {
			facts.Members[0].Status.Alarms = append(facts.Members[0].Status.Alarms, cluster.Alarm{Kind: cluster.AlarmCorrupt, MemberID: id})
		}
		err := refuseIfCorrupt(facts)
		if errors.Is(err, ErrCorrupt) != (tc.members != nil) || (err != nil && !strings.Contains(err.Error(), tc.says)) {
			t.Errorf("%s: got %v, want %q", name, err, tc.says)
		}
		if next := hint.Of(err); !strings.Contains(next, tc.next) || strings.Count(next, "member replace") != tc.replaced {
			t.Errorf("%s: got hint %q, want %q", name, next, tc.next)
		}
		if noted := corruptAlarmNote(facts, 9) != ""; noted != slices.Contains(tc.members, 9) {
			t.Errorf("%s: the removal of the member has a note: %t", name, noted)
		}
	}
}

// Only "unhealthy cluster" is transient, and only for some seconds.
func TestWhichRefusalsOfEtcdAreRetried(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		refusal       error
		lasts, cancel time.Duration
		want          error
	}{
		"unhealthy after a start": {rpctypes.ErrUnhealthy, 5 * time.Second, time.Hour, nil},
		"unhealthy for long":      {rpctypes.ErrUnhealthy, time.Minute, time.Hour, rpctypes.ErrUnhealthy},
		"interrupted":             {rpctypes.ErrUnhealthy, 5 * time.Second, time.Second, context.DeadlineExceeded},
		"another refusal":         {rpctypes.ErrMemberExist, time.Second, time.Hour, rpctypes.ErrMemberExist},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tc.cancel)
			defer cancel()
			began := time.Now()
			err := Patiently(ctx, func(context.Context) error {
				if time.Since(began) < tc.lasts {
					return tc.refusal
				}
				return nil
			})
			if !errors.Is(err, tc.want) {
				t.Errorf("%s: got %v, want %v", name, err, tc.want)
			}
		})
	}
}
