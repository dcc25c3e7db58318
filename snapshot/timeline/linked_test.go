package timeline

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestLinksAndTakeovers(t *testing.T) {
	t.Parallel()
	// cluster last saved at a second, and has claimed some others one second before.
	cluster := func(id string, last int64, claimed ...string) Cluster {
		c := Cluster{ID: id, Last: time.Unix(last, 0)}
		for _, old := range claimed {
			c.Claims = append(c.Claims, Claim{ClusterID: old, Since: time.Unix(last-1, 0)})
		}
		return c
	}
	for name, tc := range map[string]struct {
		all       Succession
		linkedToB []string
		takeovers string
	}{
		"one restore":      {Succession{cluster("a", 10), cluster("b", 20, "a")}, []string{"a"}, "[]"},
		"strangers":        {Succession{cluster("a", 10), cluster("b", 20)}, nil, "[{a [b] false} {b [a] false}]"},
		"two restores":     {Succession{cluster("a", 10), cluster("b", 20, "a"), cluster("c", 20, "a")}, []string{"a", "c"}, "[{b [c] false} {c [b] false}]"},
		"a void claim":     {Succession{cluster("a", 30), cluster("b", 20, "a")}, []string{"a"}, "[{a [b] false} {b [a] true}]"},
		"beside a restore": {Succession{cluster("a", 10), cluster("b", 20), cluster("c", 30, "b")}, []string{"c"}, "[{a [b c] false} {c [a] false}]"},
	} {
		if got := tc.all.Linked("b"); !slices.Equal(got, tc.linkedToB) {
			t.Errorf("%s: b is linked with %q, want %q", name, got, tc.linkedToB)
		}
		if got := fmt.Sprint(tc.all.Takeovers()); got != tc.takeovers {
			t.Errorf("%s: the takeovers are %s, want %s", name, got, tc.takeovers)
		}
	}
}
