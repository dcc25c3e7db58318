package mvccdb_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// stream examines b, which it writes in pieces of the given size.
func stream(t testing.TB, b []byte, piece int) *mvccdb.Streamed {
	t.Helper()
	x := mvccdb.NewExaminer()
	for rest := b; len(rest) > 0; {
		n := min(piece, len(rest))
		if _, err := x.Write(rest[:n]); err != nil {
			t.Fatal(err)
		}
		rest = rest[n:]
	}
	s, err := x.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The examination of a stream has the same result as the check of the file.
// A member with a changed bit keeps serving, so every snapshot is examined before it becomes a backup.
func TestAStreamIsExaminedLikeAFile(t *testing.T) {
	need.FirstTier(t)
	path := filepath.Join(t.TempDir(), "db")
	s := openStore(t, path)
	s.churn(t, rand.New(rand.NewPCG(9, 9)), 400, 6000, 120, 300) // values with several pages, and free pages
	s.close()
	churned, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, good := range map[string][]byte{"Kubernetes": kubernetes(t), "pages that overflow": churned} {
		t.Run(name, func(t *testing.T) {
			want, err := checkBytes(t, good)
			if err != nil {
				t.Fatal(err)
			}
			if !want.Good() {
				t.Fatal(want.Damage)
			}
			for _, piece := range []int{1, 777, 32 << 10, len(good)} {
				got := stream(t, good, piece)
				if got.Unexamined != "" || got.DamageCount > 0 {
					t.Fatalf("unexamined %q, damage %v in an undamaged file", got.Unexamined, got.Damage)
				}
				if got.Revision != want.Revision || got.Revisions != want.Revisions || got.Tombstones != want.Tombstones ||
					got.State.ConsistentIndex != want.State.ConsistentIndex || len(got.State.Members) != len(want.State.Members) {
					t.Errorf("pieces of %d: revision %d, %d revisions, %d deletions; want %d, %d, %d",
						piece, got.Revision, got.Revisions, got.Tombstones, want.Revision, want.Revisions, want.Tombstones)
				}
			}
			r := rand.New(rand.NewPCG(4, 4))
			for range 150 {
				bad := bytes.Clone(good)
				at := r.IntN(len(bad))
				for bad[at] == 0 && r.IntN(8) > 0 {
					at = r.IntN(len(bad))
				}
				bad[at] ^= 1 << r.IntN(8)
				report, err := checkBytes(t, bad)
				// The stream does not check the trailer or the order of the
				// versions of a key.
				alone := err != nil || report.DamageCount > 1 || (report.DamageCount == 1 && !lineOnly(report.Damage[0]))
				got := stream(t, bad, 32<<10)
				if found := got.Unexamined != "" || got.DamageCount > 0; found != alone {
					t.Errorf("byte %d: damage found in the stream: %t (%q, %v), in the file: %t (%v, %v)", at, found, got.Unexamined, got.Damage, alone, report, err)
				}
			}
		})
	}
}

func lineOnly(d *mvccdb.Damage) bool {
	for _, end := range []string{"of its key", "does not exist"} {
		if bytes.HasSuffix([]byte(d.What), []byte(end)) {
			return true
		}
	}
	return false
}

func TestATruncatedStreamIsDamaged(t *testing.T) {
	good := kubernetes(t)
	for _, n := range []int{0, 10, 80, 4096, 3 * 4096, len(good) / 2, len(good)/4096*4096 - 4096} {
		if got := stream(t, good[:n], 4096); got.Unexamined == "" && got.DamageCount == 0 {
			t.Errorf("no damage was found in the first %d bytes of %d", n, len(good))
		}
	}
}

func BenchmarkExaminer(b *testing.B) {
	good := kubernetes(b)
	b.SetBytes(int64(len(good)))
	for b.Loop() {
		stream(b, good, 32<<10)
	}
}
