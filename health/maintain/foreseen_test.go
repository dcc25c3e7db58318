package maintain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// etcd refuses a new member while too few voters are up. Replace knows that before it
// removes the old member.
func TestReplaceRemovesNothingIfEtcdWouldRefuseTheNewMember(t *testing.T) {
	for name, tc := range map[string]struct {
		voters  int
		dead    []int
		version string
		old     string
		want    error
	}{
		"two of five are dead":                      {voters: 5, dead: []int{3, 4}, old: "m5"},
		"two of five are dead, with an older patch": {voters: 5, dead: []int{3, 4}, old: "m5", version: strictVersion, want: ErrRefused},
		"one is dead, and replaced":                 {voters: 3, dead: []int{2}, old: "m3", version: strictVersion},
		"one is dead, and another one is replaced":  {voters: 3, dead: []int{2}, old: "m1", want: ErrRefused},
		"a single member":                           {voters: 1, old: "m1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, endpoints := soundWorld(t, tc.voters)
			w.version = tc.version
			for _, i := range tc.dead {
				w.members[i].dead = true
			}
			opts := ReplaceOptions{Old: tc.old, Name: "m9", PeerURLs: []string{"http://new:2380"}}
			opts.Added = func(command string) { w.join(opts, command) }
			for _, opts.DryRun = range []bool{true, false} {
				_, err := Replace(t.Context(), w.tools(), endpoints[:1], opts)
				if !errors.Is(err, tc.want) || len(w.harm) > 0 || (err != nil && w.changes > 0) {
					t.Errorf("%s, dry run %v: %v, %v; want %v", name, opts.DryRun, err, w.harm, tc.want)
				}
				if tc.want != nil && !strings.Contains(hint.Of(err), "member remove") {
					t.Errorf("%s: the hint %q does not say how to continue", name, hint.Of(err))
				}
			}
			facts, err := ask.Gather(t.Context(), w.tools().Doors, endpoints, cluster.Options{Reads: 1})
			if _, refused := GuardAdd(facts, true); err != nil || (tc.want != nil && !errors.Is(refused, tc.want)) {
				t.Errorf("%s: a learner: %v, %v; want %v", name, err, refused, tc.want)
			}
		})
	}
}

// --force overrides refusals. It does not turn a member that is down into a success.
func TestForceOverridesOnlyRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 3)
		w.members[2].dead = true
		opts := ReplaceOptions{Old: "gone", Name: "m3", PeerURLs: w.members[2].m.PeerURLs, Force: true}
		if _, err := Replace(t.Context(), w.tools(), endpoints, opts); !errors.Is(err, verdict.ErrUnhealthy) {
			t.Errorf("got %v; want that m3 is not alive", err)
		}
	})
}

// A compaction cannot be undone, so it does not start if the defragmentation after it may
// lack disk space.
func TestNothingIsCompactedIfADiskIsTooSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 3)
		opts := DefragOptions{Compact: true, DiskFree: map[string]int64{"m2": 1}}
		if _, err := Defrag(t.Context(), w.tools(), endpoints, opts); !errors.Is(err, ErrRefused) || w.history {
			t.Errorf("got %v, compacted %v; want a refusal first", err, w.history)
		}
	})
}

// withoutRights is a user without permission for the key of the lock.
type withoutRights struct{ Operator }

func (o withoutRights) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if strings.HasPrefix(key, LockKey) {
		return nil, rpctypes.ErrPermissionDenied
	}
	return o.Operator.Get(ctx, key, opts...)
}

// Without permission for the lock, a dry run fails like a real run.
func TestADryRunNeedsPermissionForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, endpoints := soundWorld(t, 3)
		tools := w.tools()
		tools.Operate = func(_ context.Context, url string) (Operator, error) { return withoutRights{w.dial(url)}, nil }
		if _, err := DefragDryRun(t.Context(), tools, endpoints, DefragOptions{All: true}); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("got %v; want that the permission is denied", err)
		}
	})
}

// etcd refuses an --initial-cluster in which two members share a name.
func TestTheInitialClusterNamesEachMemberOnce(t *testing.T) {
	members := []cluster.Member{
		{Name: "m1", IDHex: "01", PeerURLs: []string{"http://a:2380"}},
		{Name: "m2", IDHex: "02", PeerURLs: []string{"http://b:2380"}},
		{Name: "m2", IDHex: "03", PeerURLs: []string{"http://c:2380"}},
		{IDHex: "04", PeerURLs: []string{"http://d:2380"}},
		{IDHex: "05", PeerURLs: []string{"http://new:2380"}},
		{Name: "m6", IDHex: "06", PeerURLs: []string{"http://f:2380"}},
	}
	initial := InitialCluster("m1", []string{"http://new:2380"}, members)
	urls, err := types.NewURLsMap(initial)
	if err != nil || len(urls) != len(members) || fmt.Sprint(urls["m1"]) != "http://new:2380" || urls["m6"] == nil {
		t.Errorf("%s: %v, %v; want %d members", initial, urls, err, len(members))
	}
}

// A member has its own URL but does not answer there, while another member answers at their shared
// URL. The next step must not suggest an own URL.
func TestAMemberThatIsSilentAtItsOwnURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := soundWorld(t, 3)
		for _, s := range w.members {
			s.m.ClientURLs = append([]string{"http://service"}, s.m.ClientURLs...)
		}
		w.urls["service"], w.members[2].dead = w.members[:1], true
		facts, err := ask.Gather(t.Context(), w.tools().Doors, []string{"http://service"}, cluster.Options{Reads: 1})
		p := verdict.Judge(facts, cluster.Options{}).Problems[0]
		if err != nil || p.Member != "m3" || !strings.Contains(p.Evidence, "no answer at http://m3:2379: connection refused") || strings.Contains(p.Advice.String(), "--advertise-client-urls") || p.Severity != problem.Warning {
			t.Errorf("%v, %+v; want that m3 does not answer at its own URL", err, p)
		}
	})
}
