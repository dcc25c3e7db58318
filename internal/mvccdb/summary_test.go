package mvccdb_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/server/v3/lease"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// written returns a database that etcd's code has filled.
func written(t *testing.T, fill func(*store)) []byte {
	t.Helper()
	s := openStore(t, filepath.Join(t.TempDir(), "db"))
	fill(s)
	s.close()
	b, err := os.ReadFile(s.path)
	if err != nil {
		t.Fatal(err)
	}
	return used(t, b)
}

// used returns the part of a database that etcd would send.
func used(t *testing.T, b []byte) []byte {
	t.Helper()
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	return b[:db.Extent()]
}

func wantExamined(t *testing.T, b []byte) {
	t.Helper()
	want, err := checkBytes(t, b)
	if err != nil || !want.Good() {
		t.Fatal(want, err)
	}
	got := stream(t, b, 32<<10)
	if got.Unexamined != "" || got.DamageCount > 0 || got.Revisions != want.Revisions || got.Tombstones != want.Tombstones {
		t.Errorf("unexamined %q, damage %v, %d revisions, %d deletions; want a good database with %d and %d",
			got.Unexamined, got.Damage, got.Revisions, got.Tombstones, want.Revisions, want.Tombstones)
	}
}

// 8 GiB are two million pages, so each byte for a page costs a save 2 MiB.
func TestTheExaminationStoresAFewBytesForEachPage(t *testing.T) {
	t.Parallel()
	put := func(s *store, i int) {
		s.Put(fmt.Appendf(nil, "key-%d", i), bytes.Repeat([]byte{'v'}, 1000), lease.NoLease)
	}
	for name, tc := range map[string]struct {
		perPage int64
		fill    func(*testing.T, *store)
	}{
		"new": {16, func(_ *testing.T, s *store) {
			for i := range 3000 {
				put(s, i)
			}
		}},
		"fragmented": {16, func(t *testing.T, s *store) {
			r := rand.New(rand.NewPCG(1, 2))
			for range 100 {
				s.churn(t, r, 6, 9000, 300, 500)
				s.kv.Commit()
			}
		}},
		// While a snapshot is open, no page is used again, so each commit leaves a root and branch pages behind.
		"mostly old roots and branches": {48, func(_ *testing.T, s *store) {
			defer s.Snapshot().Close()
			for i := range 300 {
				put(s, i)
				s.kv.Commit()
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			// The same writes leave other free pages in each run. In so small a file, a few old branch pages more add
			// several bytes for each page, so the average is taken over several files.
			var stored, pages int64
			for range 4 {
				b := written(t, func(s *store) { tc.fill(t, s) })
				wantExamined(t, b)
				stored += mvccdb.Stored(b)
				pages += int64(len(b) / pageSize)
			}
			if got := stored / pages; got > tc.perPage {
				t.Errorf("%d bytes for each page, want at most %d", got, tc.perPage)
			}
		})
	}
}

// Random changes rarely hit what a summary replaces: the headers of pages, and the content of branch pages.
func TestASummaryHidesNoDamage(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	b := kubernetes(t)
	for page := 2 * pageSize; page+pageSize <= len(b); page += pageSize {
		places := []int{12} // the number of overflow pages
		if binary.NativeEndian.Uint16(b[page+8:]) == 1 {
			for at := 0; at < len(bytes.TrimRight(b[page:page+pageSize], "\x00")); at += 13 {
				places = append(places, at)
			}
		}
		for _, at := range places {
			bad := patch(b, page+at, b[page+at]^1)
			want, err := checkBytes(t, bad)
			if err != nil {
				t.Fatal(err)
			}
			if got := stream(t, bad, 32<<10); got.Unexamined != "" || (got.DamageCount > 0) != (want.DamageCount > 0) {
				t.Errorf("byte %d: unexamined %q, damage %v; the file has %v", page+at, got.Unexamined, got.Damage, want.Damage)
			}
		}
	}
}

// updated returns the database of Kubernetes with more records, by bucket and key.
func updated(t *testing.T, records map[[2]string][]byte) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, used(t, kubernetes(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true, NoSync: true, NoGrowSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for at, value := range records {
		err := db.Update(func(tx *bolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists([]byte(at[0]))
			if err != nil {
				return err
			}
			return bucket.Put([]byte(at[1]), value)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestARoleOfSeveralPagesIsNoDamage(t *testing.T) {
	t.Parallel()
	role := &authpb.Role{Name: []byte("readonly_customer")} // the name has the form of a revision
	for i := range 500 {
		role.KeyPermission = append(role.KeyPermission, &authpb.Permission{Key: fmt.Appendf(nil, "/customers/%d/", i)})
	}
	value, err := proto.Marshal(role)
	if err != nil {
		t.Fatal(err)
	}
	wantExamined(t, updated(t, map[[2]string][]byte{{mvccdb.RolesBucket, string(role.Name)}: value}))
}

func TestARootOfSeveralPages(t *testing.T) {
	t.Parallel()
	with := func(prefix string) []byte {
		records := map[[2]string][]byte{}
		for i := range 8 {
			records[[2]string{fmt.Sprint(prefix, i), "key"}] = make([]byte, 900)
		}
		return updated(t, records)
	}
	wantExamined(t, with("between"))
	// The first leaf now looks like an old root. That must not prevent a backup.
	if got := stream(t, with("zone"), 32<<10); got.Unexamined == "" && got.DamageCount > 0 {
		t.Errorf("damage %v in an undamaged file", got.Damage)
	}
}
