package restoreplan

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

const (
	usual      = restore.UsualBump
	twoMembers = "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380"
	planToken  = "etcdkit-0123456789ab"
)

func TestClustersAreSortedByTheirRelationToABackup(t *testing.T) {
	t.Parallel()
	backup := func(cluster string, revision, created int64) *repository.Backup {
		return &repository.Backup{ClusterID: cluster, Revision: revision, CreatedAt: time.Unix(created, 0)}
	}
	restored := backup("own", 10, 100)
	found := &repository.Contents{
		Backups: []*repository.Backup{backup("older", 1, 50), restored, backup("older", 900, 200), backup("linked", 30, 200), backup("new", 40, 200)},
		Windows: []changelog.Window{{ClusterID: "own", Last: 15, MissingAfter: 5}},
	}
	want := Reached{Own: Peak{"own", 20}, Successors: Peak{"linked", 30}, Unclaimed: Peak{"new", 40}, All: Peak{"older", 900}}
	if got := reachedIn(found, &restored.Manifest, 12, []string{"linked"}); got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestRaiseBump(t *testing.T) {
	t.Parallel()
	far, auto := Peak{"far", usual + 50}, restore.Bump{Auto: true}
	ownToken := restore.Options{Bump: auto, Token: "mine", InitialCluster: twoMembers}
	for name, c := range map[string]struct {
		reached                 Reached
		opts                    restore.Options
		isPlan, raises, refuses bool
	}{
		"a first restore":                 {reached: Reached{Own: Peak{"own", 50}}, opts: restore.Options{Bump: auto}},
		"a second restore":                {reached: Reached{Successors: far}, opts: restore.Options{Bump: auto}, raises: true},
		"perhaps a second restore":        {reached: Reached{Unclaimed: far}, opts: restore.Options{Bump: auto}, raises: true},
		"an unrelated cluster":            {reached: Reached{All: far}, opts: restore.Options{Bump: auto}},
		"a given bump":                    {reached: Reached{Own: far}, opts: restore.Options{Bump: restore.Bump{By: 5}}},
		"the token of a plan":             {reached: Reached{Own: far}, opts: restore.Options{Bump: auto, Token: planToken}},
		"a given token":                   {reached: Reached{Own: far}, opts: ownToken, refuses: true},
		"a given token in a plan":         {reached: Reached{Own: far}, opts: ownToken, isPlan: true, raises: true},
		"a given token for one member":    {reached: Reached{Own: far}, opts: restore.Options{Bump: auto, Token: "mine"}, raises: true},
		"no refusal for a mere suspicion": {reached: Reached{Unclaimed: far}, opts: ownToken},
	} {
		got, err := c.reached.RaiseBump(10, c.opts, c.isPlan)
		if (got != nil) != c.raises || (err != nil) != c.refuses {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
		if small, found := errors.AsType[*SmallBumpError](err); found {
			got = &small.Shortfall
		}
		if want := (Shortfall{far, 2 * usual}); got != nil && *got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestShortfallOf(t *testing.T) {
	t.Parallel()
	seen := Peak{"seen", 20}
	short := &Shortfall{seen, usual}
	for name, c := range map[string]struct {
		reached Reached
		by      uint64
		want    *Shortfall
	}{
		"no bump, behind its own cluster": {Reached{Own: seen, Unclaimed: seen}, 0, nil},
		"no bump, behind a successor":     {Reached{Successors: seen}, 0, short},
		"only up to the seen revision":    {Reached{Own: seen}, 10, short},
		"behind an unclaimed cluster":     {Reached{Unclaimed: seen}, 5, short},
		"past the seen revision":          {Reached{Own: seen}, 11, nil},
	} {
		if got := c.reached.ShortfallOf(10, c.by); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestCheckBump(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		toRevision           int64
		by                   uint64
		namesBackup, refuses bool
	}{
		"too small":           {toRevision: 10, by: 10, refuses: true},
		"large enough":        {toRevision: 10, by: 11},
		"a command of a plan": {toRevision: 10, by: 10, namesBackup: true},
		"the newest revision": {by: 1},
	} {
		err := CheckBump(restore.Options{ToRevision: c.toRevision, Bump: restore.Bump{By: c.by}}, 20, c.namesBackup)
		if (err != nil) != c.refuses {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
