package archiver

import (
	"fmt"
	"testing"
)

func TestWhichClusterIsArchived(t *testing.T) {
	t.Parallel()
	const own, stranger, unknown = 1, 2, 3
	for name, tc := range map[string]struct {
		ids           []uint64
		current, want uint64
	}{
		"at the start":                  {[]uint64{0, own, own}, 0, own},
		"a tie":                         {[]uint64{unknown, own, 0}, own, own},
		"only a stranger answers":       {[]uint64{0, stranger, 0}, own, own},
		"a restored cluster":            {[]uint64{0, unknown, 0}, own, unknown},
		"the majority returns":          {[]uint64{own, unknown, own}, unknown, own},
		"a stranger has most endpoints": {[]uint64{stranger, own, stranger}, own, stranger},
		"no endpoint answers":           {[]uint64{0, 0, 0}, own, own},
	} {
		if got := chooseCluster(tc.ids, tc.current, []uint64{stranger}); got != tc.want {
			t.Errorf("%s: got cluster %d, want %d", name, got, tc.want)
		}
	}
}

// The run has taken cluster 2 for a restored cluster 1.
func TestOnlyAClusterItselfRemovesItsEndpoints(t *testing.T) {
	t.Parallel()
	e := &endpoints{all: []string{"a", "b", "c"}}
	e.sort(e.all, []uint64{1, 1, 1})
	e.sort(e.all, []uint64{0, 0, 2})
	if _, dropped := e.replace(2, "c", []string{"c"}); dropped != nil {
		t.Errorf("dropped %q", dropped)
	}
	e.sort(e.all, []uint64{1, 1, 2})
	added, dropped := e.replace(1, "b d", []string{"b", "d"})
	if got := fmt.Sprint(added, dropped, e.own()); got != "[d] [a] [b d]" {
		t.Errorf("added, dropped and own endpoints: %s", got)
	}
}

func TestABaseDuringAReconnectNeedsTheLockAsProof(t *testing.T) {
	t.Parallel()
	s := &state{lineage: "l"}
	for logged, want := range map[string]string{"": "", "other": "", "l": "l"} {
		if got := s.continued(logged); got != want {
			t.Errorf("the lock belongs to %q: continues %q, want %q", logged, got, want)
		}
	}
}
