package timeline

import (
	"fmt"
	"testing"
	"time"
)

func TestWhichClusterContinuesWhich(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	claim := func(old string, since, restored int) Claim { return Claim{old, day(since), day(restored)} }
	cluster := func(id string, last int, claims ...Claim) Cluster {
		return Cluster{ID: id, First: day(last), Last: day(last), Claims: claims}
	}
	first := claim("a", 10, 5)
	a, b := cluster("a", 9), cluster("b", 11, first)
	for name, tc := range map[string]struct {
		Succession
		today                    int
		current, hold, inherited string // the hold is that of a, in days; the last cluster inherits
	}{
		"no claim":                     {Succession{a, cluster("b", 11)}, 12, "", "", "[]"},
		"a restore":                    {Succession{a, b}, 39, "b", "5-40", "[]"},
		"30 days later":                {Succession{a, b}, 40, "b", "", "[a]"},
		"the old cluster goes on":      {Succession{cluster("a", 11), cluster("b", 20, first)}, 21, "", "", "[]"},
		"beside a stranger":            {Succession{a, cluster("x", 12), b}, 40, "", "", "[a]"},
		"two claims":                   {Succession{a, b, cluster("c", 13, claim("a", 12, 7))}, 50, "", "", "[]"},
		"a second try":                 {Succession{a, b, cluster("c", 13, claim("b", 12, 3))}, 41, "c", "3-42", "[]"},
		"after the second try":         {Succession{a, b, cluster("c", 13, claim("b", 12, 3))}, 42, "c", "", "[a b]"},
		"a first try without a backup": {Succession{a, cluster("c", 13, first, claim("b", 12, 7))}, 14, "c", "5-42", "[]"},
		"a clone of the new cluster":   {Succession{a, cluster("c", 13, first, claim("b", 12, 11)), cluster("b", 14, first)}, 40, "", "", "[a]"},
		"back to the old data":         {Succession{b, cluster("a", 13, claim("b", 12, 1))}, 14, "a", "", "[]"},
		"a circle":                     {Succession{cluster("a", 9, claim("b", 12, 1)), b}, 50, "", "", "[]"},
		"an unreadable change log":     {Succession{{ID: "a", Last: day(9), LogUnread: true}, b}, 12, "", "5-40", "[]"},
		"unreadable claims":            {Succession{a, {ID: "b", First: day(11), ClaimsUnread: true}}, 12, "", "1-41", "[]"},
		"an unreadable neighbour":      {Succession{a, {ID: "b", First: day(8), ClaimsUnread: true}}, 12, "", "", "[]"},
	} {
		hold := ""
		if h := tc.Hold("a", day(tc.today)); h != nil {
			hold = fmt.Sprint(h.From.YearDay(), "-", h.Until.YearDay())
		}
		inherited := fmt.Sprint(tc.Inherited(tc.Succession[len(tc.Succession)-1].ID, day(tc.today)))
		if tc.Current() != tc.current || hold != tc.hold || inherited != tc.inherited {
			t.Errorf("%s: current %q, hold %q, inherited %s; want %q, %q, %s", name, tc.Current(), hold, inherited, tc.current, tc.hold, tc.inherited)
		}
	}
	s := Succession{a, b, cluster("c", 13, claim("b", 12, 3))}
	for at, want := range map[time.Time]string{day(9): "a", day(10): "b", day(12): "c", {}: "c"} {
		if got := s.At("c", at); got != want {
			t.Errorf("at %s: cluster %s, want %s", at, got, want)
		}
	}
}
