package timeline

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWhichClustersHaveHadOnePlace(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 3, n, 0, 0, 0, 0, time.UTC) }
	ran := func(id string, first, last int, claims ...string) Cluster {
		c := Cluster{ID: id, First: day(first), Last: day(last)}
		for _, old := range claims {
			c.Claims = append(c.Claims, Claim{ClusterID: old, Since: c.First})
		}
		return c
	}
	for name, tc := range map[string]struct {
		PresumedSuccession
		want string // the succession of a
	}{
		"two addresses":             {PresumedSuccession{Succession{ran("a", 1, 2), ran("b", 3, 4)}, nil}, "a"},
		"one address":               {PresumedSuccession{Succession{ran("a", 1, 2), ran("b", 3, 4)}, map[string][]string{"a": {"b"}, "b": {"a"}}}, "a b"},
		"one address, side by side": {PresumedSuccession{Succession{ran("a", 1, 5), ran("b", 3, 4)}, map[string][]string{"a": {"b"}, "b": {"a"}}}, "a"},
		"an address, then a claim":  {PresumedSuccession{Succession{ran("c", 5, 6, "b"), ran("a", 1, 2), ran("b", 3, 4)}, map[string][]string{"b": {"a"}}}, "a b c"},
		"a void claim":              {PresumedSuccession{Succession{ran("a", 1, 5), ran("b", 3, 4, "a")}, nil}, "a"},
		"two successors":            {PresumedSuccession{Succession{ran("a", 1, 2), ran("b", 3, 4, "a"), ran("c", 3, 5, "a")}, nil}, "a"},
	} {
		if got := strings.Join(tc.Of("a"), " "); got != tc.want {
			t.Errorf("%s: got the succession %q, want %q", name, got, tc.want)
		}
	}
}

// The writers cannot read, so the reader compares the clusters.
func TestWhenANewClusterLacksTheKeysOfTheEarlierOne(t *testing.T) {
	t.Parallel()
	full, flooded := counted{oldest: 2, keys: 100}, counted{oldest: 2, keys: 9000}
	for name, tc := range map[string]struct {
		old, all     []counted
		isKubernetes bool
		want         bool
	}{
		"the emptied cluster is restored": {old: []counted{full, {oldest: 900}}, all: []counted{{oldest: 900}}, want: true},
		"the full one is restored":        {old: []counted{full, {oldest: 900}}, all: []counted{full}},
		"it comes back empty":             {old: []counted{full}, all: []counted{{oldest: 2, keys: 1}}, want: true},
		"and is filled":                   {old: []counted{full}, all: []counted{{oldest: 2, keys: 1}, full}},
		"or accepted":                     {old: []counted{full}, all: []counted{{oldest: 2}, {oldest: 2, isAccepted: true}}},
		"a flood of keys is undone":       {old: []counted{full, flooded}, all: []counted{full}},
		"Kubernetes is installed again":   {old: []counted{full, flooded}, all: []counted{full}, isKubernetes: true, want: true},
	} {
		old, h := historyOf(tc.old), historyOf(tc.all)
		for _, b := range h.Backups {
			b.Cluster = "new"
			b.Keys.KeyStats.Accepted = b.Keys.KeyStats.Judged
			b.Keys.Kubernetes = tc.isKubernetes
			b.RaftIndex = uint64(b.Earliest) + 5
		}
		h.t.facts.Succession.Earlier = []*History{old}
		old.t.facts.Succession.Later = []*History{h}
		if got, ofOld := h.Wipe() != nil, old.Wipe() != nil; got != tc.want || ofOld != tc.want {
			t.Errorf("%s: emptied is %t, and %t for the old cluster; want %t", name, got, ofOld, tc.want)
		}
	}
}

// The writers cannot read, and the restore has begun a new raft log, so the backups after it have another history.
func TestWhenARestoreUnderTheSameIDLacksTheKeys(t *testing.T) {
	t.Parallel()
	full, flooded, empty := counted{oldest: 2, keys: 100}, counted{oldest: 2, keys: 9000}, counted{oldest: 900}
	for name, tc := range map[string]struct {
		before, after []counted
		goesBack      bool // there is no bump
		want          bool
	}{
		"the emptied cluster is restored": {before: []counted{full, empty}, after: []counted{empty}, want: true},
		"also without a bump":             {before: []counted{full, empty}, after: []counted{empty}, goesBack: true, want: true},
		"the full one is restored":        {before: []counted{full, empty}, after: []counted{full}},
		"the loss is accepted":            {before: []counted{full, empty}, after: []counted{empty, {oldest: 900, isAccepted: true}}},
		"other data is restored":          {before: []counted{full}, after: []counted{empty}, want: true},
		"a rollback has its own alert":    {before: []counted{full}, after: []counted{empty}, goesBack: true},
		"a flood of keys is undone":       {before: []counted{full, flooded}, after: []counted{full}},
	} {
		facts := historyOf(slices.Concat(tc.before, tc.after)).t.facts
		for i, b := range facts.Backups[len(tc.before):] {
			b.Lineage = "b"
			b.Apart = []string{"a"}
			if tc.goesBack {
				b.Earliest = int64(i + 1)
				b.Latest = b.Earliest
			}
		}
		if got := New(facts).Current().Wipe() != nil; got != tc.want {
			t.Errorf("%s: emptied is %t, want %t", name, got, tc.want)
		}
	}
}
