package retention

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// A refused pruning prints the command that repeats it, which must not keep less.
func TestThePrintedCommandHasTheWholePolicy(t *testing.T) {
	t.Parallel()
	p := Policy{Last: 1, Hourly: 2, Daily: 3, Weekly: 4, Monthly: 5, Yearly: 6, Within: 36 * time.Hour, MaxSize: 8, ByMember: true}
	want := "--keep-last 1 --keep-hourly 2 --keep-daily 3 --keep-weekly 4 --keep-monthly 5 --keep-yearly 6 --keep-within 36h0m0s --max-size 8 --keep-by-member"
	if got := strings.Join(p.flags(), " "); got != want {
		t.Errorf("got %s", got)
	}
	if got := strings.Join(PruneOptions{Daily: 3, Lineage: "l"}.arguments("c"), " "); got != "--keep-daily 3 --cluster-id c --lineage l --force" {
		t.Errorf("got %s", got)
	}
	if got := strings.Join(PruneOptions{Last: 1}.arguments(""), " "); got != "--keep-last 1 --force" {
		t.Errorf("got %s", got)
	}
}

func TestWhatALockProtects(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_000_000, 0)
	for name, tc := range map[string]struct {
		lock store.Lock
		want string
	}{
		"no lock":      {store.Lock{}, ""},
		"a past one":   {store.Lock{Until: now}, ""},
		"retention":    {store.Lock{Until: now.Add(time.Second)}, "locked until 1970-01-12T13:46:41Z"},
		"a legal hold": {store.Lock{Until: now.Add(time.Second), LegalHold: true}, "under legal hold"},
	} {
		if got := lockReason(tc.lock, now); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

// A cluster that has not been saved for long keeps its backups while another one is
// saved as usual. If none is, the clock is in doubt, and nothing may be deleted.
func TestASilentClusterIsSpared(t *testing.T) {
	t.Parallel()
	long := errors.New("silent for long")
	for name, tc := range map[string]struct {
		silent  silences
		doubt   error
		deleted string
	}{
		"all are saved as usual":       {silences{"a": nil, "b": nil}, nil, "a b"},
		"one is silent":                {silences{"a": nil, "b": long}, nil, "a"},
		"all are silent":               {silences{"a": long, "b": long}, long, "a b"},
		"one, of which nothing is due": {silences{"a": nil, "c": long}, nil, "a b"},
		"only that one":                {silences{"c": long}, nil, "a b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &Pruned{}
			for _, d := range []Decision{{Keep: false}, {Keep: false}, {Keep: true}} {
				d.Reasons = []string{"not kept by any rule"}
				d.Backup = &repository.Backup{ClusterID: []string{"a", "b", "c"}[len(p.Decisions)]}
				p.Decisions = append(p.Decisions, &d)
			}
			if err := p.keepSilent(tc.silent); !errors.Is(err, tc.doubt) {
				t.Errorf("got %v, want %v", err, tc.doubt)
			}
			if tc.doubt != nil && len(p.keptSilent) > 0 {
				t.Errorf("spares %v although nothing is deleted", p.keptSilent)
			}
			var deleted []string
			for _, d := range p.Decisions {
				if len(d.Reasons) != 1 {
					t.Errorf("reasons %q, want one", d.Reasons)
				}
				if !d.Keep {
					deleted = append(deleted, d.Backup.ClusterID)
				}
			}
			if got := strings.Join(deleted, " "); got != tc.deleted {
				t.Errorf("deletes %s, want %s", got, tc.deleted)
			}
		})
	}
}

// An unfinished object is a leftover at once if its run on this machine has ended, and
// after a time if nobody knows the run.
func TestWhenSomethingIsALeftover(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_000_000, 0)
	ended := &repository.DeadRun{Began: now.Add(-time.Hour), File: repository.RunFile{Deleting: []string{"deleted"}}}
	for name, tc := range map[string]struct {
		run, key string
		age      time.Duration
		clock    error
		found    bool
		kept     bool
	}{
		"of a living run":               {"living", "k", 48 * time.Hour, nil, false, false},
		"of a dead run":                 {"dead", "k", 0, nil, true, false},
		"of another machine":            {"other", "k", time.Hour, nil, false, false},
		"of another machine, old":       {"other", "k", 24*time.Hour + 1, nil, true, false},
		"as old as it may be":           {"other", "k", 24 * time.Hour, nil, false, false},
		"old, by a clock that is wrong": {"other", "k", 48 * time.Hour, repository.ErrUnsureTime, true, true},
		"half deleted":                  {"other", "deleted", time.Hour, nil, true, false},
		"deleted, and copied back":      {"other", "deleted", time.Hour - 1, nil, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &cleaner{
				opts: CleanOptions{StaleAfter: 24 * time.Hour}, clock: &storageClock{now: now, err: tc.clock},
				ended: map[string]*repository.DeadRun{"dead": ended}, living: map[string]bool{"living": true},
			}
			c.consider(t.Context(), repository.Object{Run: tc.run}, Leftover{Key: tc.key, Since: now.Add(-tc.age)})
			if found := len(c.found) == 1; found != tc.found || (found && c.found[0].Kept != tc.kept) {
				t.Errorf("got %+v", c.found)
			}
		})
	}
}
