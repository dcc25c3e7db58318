package mvccdb

import (
	"fmt"
	"testing"
)

// A large database is sampled. Its free pages, and keys with many revisions, must not change the result.
func TestKeysWithoutALeaseAreCounted(t *testing.T) {
	t.Parallel()
	const usedPage, freePage = 1, 2
	type keys struct {
		count, revisions int
		page             uint64
		lease            int64
		deleted          bool
	}
	many := keys{count: 200_000, revisions: 1, page: usedPage}
	for name, tc := range map[string]struct {
		writes      []keys
		least, most int64
	}{
		"few keys":                {[]keys{{count: 100, revisions: 2, page: usedPage}}, 100, 100},
		"few keys, changed often": {[]keys{{count: 100, revisions: 2000, page: usedPage}}, 100, 100},
		"many keys":               {[]keys{many}, 190_000, 210_000},
		"half of them deleted":    {[]keys{many, {count: 100_000, revisions: 1, page: usedPage, deleted: true}}, 95_000, 105_000},
		"half of them leased":     {[]keys{many, {count: 100_000, revisions: 1, page: usedPage, lease: 7}}, 95_000, 105_000},
		"all of them compacted":   {[]keys{{count: 200_000, revisions: 1, page: freePage}}, 0, 0},
		"deleted after the snapshot": {
			[]keys{{count: 100, revisions: 1, page: usedPage}, {count: 100, revisions: 1, page: freePage, deleted: true}}, 100, 100,
		},
	} {
		var sample keySample
		revision := int64(1)
		for _, w := range tc.writes {
			for i := range w.count * w.revisions {
				revision++
				rec := Record{Rev: Revision{Main: revision}, Tombstone: w.deleted}
				rec.Key = fmt.Appendf(nil, "/app/%d", i%w.count)
				rec.Lease = w.lease
				sample.add(&rec, w.page)
			}
		}
		got, _ := sample.count(func(page uint64) bool { return page == usedPage })
		if got.Keys < tc.least || got.Keys > tc.most {
			t.Errorf("%s: got %+v, want %d to %d keys", name, got, tc.least, tc.most)
		}
	}
}
