package maintain

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// Between two members, the cluster must be as healthy as before: no member is gone, no problem is
// critical, and no member lags far behind.
func TestWhatLetsMaintenanceGoOn(t *testing.T) {
	t.Parallel()
	ahead := func(applied uint64) func(*cluster.Facts) {
		return func(f *cluster.Facts) { f.Members[0].Status.Index, f.Members[0].Status.Applied = applied, applied }
	}
	alarm := func(f *cluster.Facts) {
		f.Members[0].Status.Alarms = []cluster.Alarm{{Kind: cluster.AlarmNoSpace, MemberID: 2}}
	}
	for name, tc := range map[string]struct {
		change func(now *cluster.Facts)
		opts   DefragOptions
		want   error // errAny for one without a name
	}{
		"nothing changed":                  {func(*cluster.Facts) {}, DefragOptions{}, nil},
		"a member is gone":                 {func(f *cluster.Facts) { f.Members = f.Members[:2] }, DefragOptions{}, errMemberGone},
		"a member was removed":             {func(f *cluster.Facts) { f.Members[1].Listed = false }, DefragOptions{}, errMemberGone},
		"a member does not answer":         {func(f *cluster.Facts) { factstest.Down(&f.Members[1]) }, DefragOptions{}, errAny},
		"a member does not answer, forced": {func(f *cluster.Facts) { factstest.Down(&f.Members[1]) }, DefragOptions{Force: true}, errAny},
		"the members have two leaders":     {func(f *cluster.Facts) { f.Members[1].Status.LeaderID = 2 }, DefragOptions{}, verdict.ErrUnhealthy},
		"an alarm":                         {alarm, DefragOptions{}, errArmed},
		"an alarm that is expected":        {alarm, DefragOptions{NoSpace: true}, nil},
		"a quota that is nearly used":      {func(f *cluster.Facts) { f.Members[1].Status.QuotaBytes = 20 << 20 }, DefragOptions{}, nil},
		"1,000 entries behind":             {ahead(1100), DefragOptions{}, nil},
		"1,001 entries behind":             {ahead(1101), DefragOptions{}, errAny},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now := factstest.Sound()
			tc.change(&now)
			err := checkNotWorse(factstest.Sound(), now, tc.opts)
			if (err != nil) != (tc.want != nil) || (tc.want != errAny && !errors.Is(err, tc.want)) { //nolint:errorlint // the table's own value
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}

	// A member that was dead before does not stop maintenance by itself, but no other may fail then.
	before, now := factstest.Sound(), factstest.Sound()
	factstest.Down(&before.Members[1])
	factstest.Down(&now.Members[1])
	if err := checkNotWorse(before, now, DefragOptions{}); !errors.Is(err, ErrRefused) {
		t.Errorf("a member that was dead before: got %v, want a refusal", err)
	}
	if err := checkNotWorse(before, now, DefragOptions{Force: true}); err != nil {
		t.Errorf("a member that was dead before, forced: got %v", err)
	}
}

var errAny = errors.New("any error")

// Tests each limit at its value and next to it.
func TestWhatIsWorthADefragmentation(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for name, tc := range map[string]struct {
		size, inUse, quota int64
		opts               DefragOptions
		want               bool
	}{
		"45% unused":                  {400 * mib, 220 * mib, 0, DefragOptions{}, true},
		"less than 45% unused":        {400 * mib, 220*mib + 1, 0, DefragOptions{}, false},
		"100 MiB unused":              {200 * mib, 100 * mib, 0, DefragOptions{}, true},
		"less than 100 MiB unused":    {200*mib - 1, 100 * mib, 0, DefragOptions{}, false},
		"a tenth, quota 80% used":     {800, 720, 1000, DefragOptions{}, true},
		"less, quota 80% used":        {800, 721, 1000, DefragOptions{}, false},
		"a tenth, quota less used":    {799, 700, 1000, DefragOptions{}, false},
		"by the caller's limits":      {100, 89, 0, DefragOptions{MinFragmentation: 0.1, MinFree: 11}, true},
		"below the caller's size":     {100, 89, 0, DefragOptions{MinFragmentation: 0.1, MinFree: 12}, false},
		"below the caller's share":    {100, 89, 0, DefragOptions{MinFragmentation: 0.2, MinFree: 11}, false},
		"by the caller's quota limit": {500, 400, 1000, DefragOptions{MinQuotaUsed: 0.5}, true},
	} {
		if _, got := worthDefragmenting(cluster.Status{SizeBytes: tc.size, InUseBytes: tc.inUse, QuotaBytes: tc.quota}, tc.opts); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// The plan says why it skips a member, and how fragmented the others are.
func TestThePlanExplainsEachMember(t *testing.T) {
	t.Parallel()
	for want, tc := range map[string]struct {
		change func(b *cluster.Member)
		opts   DefragOptions
	}{
		"not selected":                            {nil, DefragOptions{Members: []string{"a"}}},
		"does not answer: connection refused":     {factstest.Down, DefragOptions{}},
		"does not answer":                         {func(b *cluster.Member) { b.Status = nil }, DefragOptions{}},
		"not in the member list":                  {func(b *cluster.Member) { b.Listed = false }, DefragOptions{}},
		"a learner":                               {func(b *cluster.Member) { b.Learner = true }, DefragOptions{}},
		"the leader, skipped on request":          {func(b *cluster.Member) { b.ID = 1 }, DefragOptions{SkipLeader: true}},
		"10 MiB of 20 MiB in use, 50% fragmented": {nil, DefragOptions{}},
		"10 MiB of 20 MiB in use, 50% fragmented, 80% of the quota used": {func(b *cluster.Member) { b.Status.QuotaBytes = 25 << 20 }, DefragOptions{}},
	} {
		facts := factstest.Sound()
		if tc.change != nil {
			tc.change(&facts.Members[1])
		}
		plan, _ := planDefrag(facts, tc.opts)
		i := slices.IndexFunc(plan, func(a Action) bool { return a.Member == "b" && a.Action != actionMove })
		if i < 0 || plan[i].Detail != want {
			t.Errorf("want %q in %+v", want, plan)
		}
	}
	if got := forecast(1 << 30); got != 10*time.Second {
		t.Errorf("1 GiB takes %s, want 10 s", got)
	}
}

// A defragmentation needs disk space for a copy of the data. Before a compaction, that counts for
// every member, because the compaction can make each worth a defragmentation.
func TestTheDiskMustHaveSpaceForACopy(t *testing.T) {
	t.Parallel()
	const need = 100 << 20
	free := func(bytes int64) DefragOptions {
		return DefragOptions{DiskFree: map[string]int64{"b": bytes}, MustExist: []string{"b"}}
	}
	if _, err := planDefrag(fragmented(), free(need)); err != nil {
		t.Errorf("exactly enough: %v", err)
	}
	if _, err := planDefrag(fragmented(), free(need-1)); !errors.Is(err, ErrRefused) {
		t.Errorf("a byte too little: got %v, want a refusal", err)
	}
	if _, err := planDefrag(factstest.Sound(), free(1)); err != nil {
		t.Errorf("nothing to defragment: %v", err)
	}
	if err := fitsAfterCompaction(factstest.Sound(), free(1)); !errors.Is(err, ErrRefused) {
		t.Errorf("before a compaction: got %v, want a refusal", err)
	}
}

func TestACompactionKeepsRevisions(t *testing.T) {
	t.Parallel()
	for keep, want := range map[int64]string{0: "at revision 10,", 9: "at revision 1,", 10: "nothing", 11: "nothing"} {
		if got := planCompaction(factstest.Sound(), keep); !strings.HasPrefix(got.Detail, want) { // the newest revision is 10
			t.Errorf("keeping %d: got %s", keep, got.Detail)
		}
	}
}

// A dead member goes before its successor comes, and a living one stays until then.
func TestTheStepsOfAReplacement(t *testing.T) {
	t.Parallel()
	successor := func(learner bool) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			d := factstest.Sound().Members[1]
			d.Name, d.ID, d.IDHex, d.Learner, d.PeerURLs = "d", 4, "4", learner, []string{"http://d:2380"}
			d.ClientURLs, d.Endpoint = []string{"http://d:2379"}, "http://d:2379"
			if learner {
				d.Status.Learner, d.Reads, d.Replication = true, nil, &cluster.Replication{Committed: 100, Applied: 100}
			}
			f.Members = append(f.Members, d)
		}
	}
	for name, tc := range map[string]struct {
		old    int
		change func(*cluster.Facts)
		want   string
		err    error
	}{
		"a living member":                 {1, func(*cluster.Facts) {}, "add d, promote d, remove b", nil},
		"the leader":                      {0, func(*cluster.Facts) {}, "add d, promote d, move-leader a, remove a", nil},
		"a dead member":                   {1, func(f *cluster.Facts) { factstest.Down(&f.Members[1]) }, "remove b, add d, promote d", nil},
		"a member with the same peer URL": {1, func(f *cluster.Facts) { f.Members[1].PeerURLs = []string{"http://d:2380"} }, "remove b, add d, promote d", nil},
		"the successor is added":          {1, successor(true), "promote d, remove b", nil},
		"the successor has a vote":        {1, successor(false), "remove b", nil},
		"another member is dead, too":     {1, func(f *cluster.Facts) { factstest.Down(&f.Members[1]); factstest.Down(&f.Members[2]) }, "remove b, add d, promote d", ErrRefused},
		"another member is a learner":     {1, func(f *cluster.Facts) { successor(true)(f); f.Members[3].PeerURLs = []string{"http://e:2380"} }, "add d, promote d, remove b", ErrRefused},
		"a silent one behind a shared URL": {1, func(f *cluster.Facts) {
			factstest.Down(&f.Members[1])
			for i := range f.Members {
				f.Members[i].Endpoint = "http://balancer:2379"
			}
		}, "remove b, add d, promote d", ErrRefused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			facts := factstest.Sound()
			tc.change(&facts)
			r := &replacement{
				maintenance: newMaintenance(Tools{}, nil, DefragOptions{}), request: ReplaceOptions{Old: "old", Name: "d", PeerURLs: []string{"http://d:2380"}},
				note: note{OldID: facts.Members[tc.old].IDHex},
			}
			r.place(facts)
			plan, err := r.planned(facts)
			var steps []string
			for _, a := range plan {
				steps = append(steps, a.Action+" "+a.Member)
			}
			if got := strings.Join(steps, ", "); got != tc.want || !errors.Is(err, tc.err) {
				t.Errorf("got %s, %v; want %s, %v", got, err, tc.want, tc.err)
			}
		})
	}
}
