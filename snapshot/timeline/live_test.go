package timeline

import "testing"

func TestAWipeInARunningCluster(t *testing.T) {
	t.Parallel()
	keys := func(first, count int64, ofObjects bool) *Keys {
		var oldest []Key
		for i := range min(count, oldestKeys) {
			oldest = append(oldest, Key{Created: first + i, Name: NoMark})
		}
		k := NewKeys(0, oldest)
		k.KeyStats = &KeyStats{Keys: count, Step: 1, Objects: ofObjects}
		return k
	}
	for name, tc := range map[string]struct {
		ofObjects          bool
		first, left, older int64
		isWipe             bool
	}{
		"all are gone":                  {isWipe: true},
		"the oldest are left":           {first: 1, left: 60, older: 60},
		"a third has replaced them":     {first: 2000, left: 330},
		"objects were created again":    {ofObjects: true, first: 2000, left: 330, isWipe: true},
		"a third of the objects remain": {ofObjects: true, first: 600, left: 330, older: 330},
	} {
		b := &Backup{Keys: keys(1, 1000, tc.ofObjects)}
		if got := b.WipeIn(keys(tc.first, tc.left, false), tc.older); (got != nil) != tc.isWipe || (got != nil && got.KeysNow != tc.left) {
			t.Errorf("%s: got %+v", name, got)
		}
		if b.MayBeWipedAt(500) || !b.MayBeWipedAt(499) {
			t.Errorf("%s: names must be read below half of the keys", name)
		}
	}
}
