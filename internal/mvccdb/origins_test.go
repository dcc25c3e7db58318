package mvccdb_test

import (
	"bytes"
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// The examination of a stream and the check of a file find the oldest keys,
// although a stream also contains free pages with old data.
func TestTheOldestKeysAreFoundInAStreamAndInAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	s := openStore(t, path)
	s.churn(t, rand.New(rand.NewPCG(5, 6)), 900, 12000, 120, 300)
	s.close()
	churned, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{"Kubernetes": kubernetes(t), "churned": churned} {
		db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			t.Fatal(err)
		}
		var scan mvccdb.OriginScan
		newest := map[int64]mvccdb.Origin{}
		live := map[string]int64{} // the create revisions of keys without a lease
		report, err := db.Check(t.Context(), mvccdb.CheckOptions{SkipTrailer: true, Workers: 1, Watch: func(batch *mvccdb.Batch) {
			scan.Watch(batch)
			for _, r := range batch.Records {
				delete(live, string(r.Key))
				if !r.Tombstone && r.Lease == 0 {
					live[string(r.Key)] = r.CreateRevision
				}
				if r.Tombstone || len(r.Key) == 0 || newest[r.CreateRevision].Version > r.Version {
					continue
				}
				newest[r.CreateRevision] = mvccdb.Origin{Key: bytes.Clone(r.Key), CreateRevision: r.CreateRevision, ModRevision: r.ModRevision, Version: r.Version}
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		var want []mvccdb.Origin
		for _, o := range newest {
			want = append(want, o)
		}
		slices.SortFunc(want, func(a, b mvccdb.Origin) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) })
		below := report.Revision + 1
		if len(want) > 64 {
			below, want = want[64].CreateRevision, want[:64]
		}
		for how, got := range map[string]mvccdb.Origins{"file": scan.Oldest(report.Revision), "stream": stream(t, b, 32<<10).Origins} {
			if want := (mvccdb.KeyCount{Keys: int64(len(live)), Step: 1}); got.Lasting != want {
				t.Errorf("%s as a %s: counted %+v, want %+v", name, how, got.Lasting, want)
			}
			if got.Below != below || len(got.Oldest) != len(want) {
				t.Errorf("%s, %s: %d keys below %d; want %d below %d", name, how, len(got.Oldest), got.Below, len(want), below)
				continue
			}
			for i, o := range got.Oldest {
				if lasts := slices.Contains(slices.Collect(maps.Values(live)), o.CreateRevision); lasts == slices.Contains(got.Transient, o.CreateRevision) {
					t.Errorf("%s, %s: key %d lasts: %t, but the transient ones are %d", name, how, o.CreateRevision, lasts, got.Transient)
				}
				if w := want[i]; o.CreateRevision != w.CreateRevision || (!o.Shared && (o.ModRevision != w.ModRevision || o.Version != w.Version || !bytes.Equal(o.Key, w.Key))) {
					t.Errorf("%s, %s: key %d is %+v, want %+v", name, how, i, o, w)
				}
			}
		}
	}
}

func TestKeysThatChangeOftenDoNotDisplaceOtherOldKeys(t *testing.T) {
	const keys, versions = 100, 1000
	var scan mvccdb.OriginScan
	for i := range int64(keys * versions) {
		var r mvccdb.Record
		r.Key, r.CreateRevision, r.ModRevision, r.Version = []byte{byte(i % keys)}, 2+i%keys, 2+i, 1+i/keys
		scan.Watch(&mvccdb.Batch{Records: []mvccdb.Record{r}})
	}
	got := scan.Oldest(keys*versions + 1)
	isOutdated := func(o mvccdb.Origin) bool { return o.Version != versions }
	if len(got.Oldest) != mvccdb.OldestKeys || got.Below != 2+mvccdb.OldestKeys || slices.ContainsFunc(got.Oldest, isOutdated) {
		t.Errorf("%d keys below revision %d: %v", len(got.Oldest), got.Below, got.Oldest)
	}
}
