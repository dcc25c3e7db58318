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

// Manifests store the sketch, so its hashes must never change. It must not depend on how many keys the sample follows either.
func TestASketchDependsOnlyOnTheKeysAndTheirIdentity(t *testing.T) {
	t.Parallel()
	sketchOf := func(zeros uint32, created int64, value string) Sketch {
		var sample keySample
		sample.zeros.Store(zeros)
		for i := range int64(20_000) {
			rec := Record{Rev: Revision{Main: created + i}}
			rec.Key, rec.Value, rec.CreateRevision = fmt.Appendf(nil, "/app/%d", i), []byte(value), created+i
			sample.add(&rec, inUse)
		}
		sample.count(func(uint64) bool { return true })
		return sample.sketch()
	}
	const object, uid, otherUID = "k8s\x00 ", "0a1b2c3d-1111-4111-8111-111111111111", "9a1b2c3d-1111-4111-8111-111111111111"
	plain, ofObjects := sketchOf(0, 2, "v"), sketchOf(0, 2, object+uid)
	if plain != (Sketch{Digits: "a5498635adbc5c7f5648efd9f65868f8112b63a9ec9719ff4e33169ba13292ea"}) {
		t.Errorf("got %+v", plain)
	}
	if ofObjects != (Sketch{Digits: "f2fa76fb1ce8e52a87a11c8da5bfccc76da7f488dcc67d4b7f48ae11d212eca5", OfObjects: true}) {
		t.Errorf("got %+v for objects", ofObjects)
	}
	if sketchOf(3, 900, uid) != plain || sketchOf(3, 900, object+uid+" changed") != ofObjects {
		t.Error("the same keys have another sketch")
	}
	if sketchOf(0, 2, object+otherUID) == ofObjects || sketchOf(0, 2, "k8s:enc:") == sketchOf(0, 900, "k8s:enc:") {
		t.Error("objects that were created again have the same sketch")
	}
}
