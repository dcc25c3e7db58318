package archiver

import "testing"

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
