package mvccdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/server/v3/lease"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// memoryFile is a mvccdb.StubFile that can be full.
type memoryFile struct {
	bytes.Buffer
	isFull bool
}

var errFull = errors.New("the disk is full")

func (f *memoryFile) Write(p []byte) (int, error) {
	if f.isFull {
		return 0, errFull
	}
	return f.Buffer.Write(p)
}

func (f *memoryFile) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(f.Bytes()).ReadAt(p, at)
}

// isWanted selects about every second key.
func isWanted(key []byte) bool { return len(key) > 0 && key[len(key)-1]%2 == 0 }

func describeRecord(r *mvccdb.Record) string { return fmt.Sprintf("%v %x", r.Rev, r.RawValue) }

// wantSameAsCheck compares the check of a stream with that of the file, and reports whether the stream is flawless.
func wantSameAsCheck(t testing.TB, b []byte) bool {
	t.Helper()
	var visited []mvccdb.Record
	var got []string
	c := mvccdb.NewStreamChecker(new(memoryFile), mvccdb.StreamCheckOptions{Wanted: isWanted, Visit: func(r *mvccdb.Record) {
		visited = append(visited, *r)
		got = append(got, describeRecord(r))
	}})
	_, _ = c.Write(b)
	flawless, err := c.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if flawless == nil {
		return false
	}
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatalf("the stream is flawless, but the file does not open: %v", err)
	}
	var want []string
	r, err := db.Check(t.Context(), mvccdb.CheckOptions{SkipTrailer: true, Workers: 1, Watch: func(batch *mvccdb.Batch) {
		for i := range batch.Records {
			if isWanted(batch.Records[i].Key) {
				want = append(want, describeRecord(&batch.Records[i]))
			}
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	if r.DamageCount+len(r.Warnings) > 0 {
		t.Fatalf("the stream is flawless, but the file has %v and %v", r.Damage, r.Warnings)
	}
	ofFile := &mvccdb.Report{State: r.State, Revision: r.Revision, Revisions: r.Revisions, Tombstones: r.Tombstones, LiveKeys: r.LiveKeys, HashKV: r.HashKV}
	if diff := cmp.Diff(ofFile, flawless.Report); diff != "" || !cmp.Equal(want, got) {
		t.Fatalf("the stream has %d of %d records, and differs from the file:\n%s", len(got), len(want), diff)
	}
	for i, v := range visited {
		if again, err := flawless.RecordAt(v.Offset, v.Rev); err != nil || describeRecord(&again) != got[i] {
			t.Fatalf("revision %v cannot be read again: %v", v.Rev, err)
		}
	}
	return true
}

// streamSamples returns databases that etcd's own store has written.
func streamSamples(t *testing.T) map[string][]byte {
	t.Helper()
	samples := map[string][]byte{"Kubernetes": kubernetes(t)}
	for name, fill := range map[string]func(*store){
		"no keys":          func(*store) {},
		"an inline bucket": func(s *store) { s.Put([]byte("b"), []byte("value"), lease.NoLease) },
		"never compacted":  func(s *store) { s.churn(t, rand.New(rand.NewPCG(1, 1)), 400, 300) },
		"overflow and free pages": func(s *store) {
			s.churn(t, rand.New(rand.NewPCG(9, 9)), 400, 6000, 120, 300)
		},
		"an unfinished compaction": func(s *store) {
			s.churn(t, rand.New(rand.NewPCG(2, 2)), 400, 300, 100)
			schedule(s, 300)
		},
	} {
		path := filepath.Join(t.TempDir(), "db")
		s := openStore(t, path)
		fill(s)
		s.close()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		samples[name] = b
	}
	return samples
}

func TestAStreamIsCheckedLikeAFile(t *testing.T) {
	t.Parallel()
	for name, good := range streamSamples(t) {
		if !wantSameAsCheck(t, good) {
			t.Errorf("%s: the stream is not flawless", name)
		}
	}
}

// Without the SHA-256, a changed value is not damage. Both checks must then find the same hash.
func TestLongAStreamIsFlawlessOnlyIfTheFileIs(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	for name, good := range streamSamples(t) {
		t.Run(name, func(t *testing.T) {
			r, structure := rand.New(rand.NewPCG(5, 5)), structureOf(t, good)
			for i := range 300 {
				at := r.IntN(len(good))
				for tries := 0; !isInteresting(i, good[at], structure[max(0, at-24):at+1]) && tries < 1000; tries++ {
					at = r.IntN(len(good))
				}
				bad := bytes.Clone(good)
				bad[at] ^= 1 << r.IntN(8)
				wantSameAsCheck(t, bad)
			}
		})
	}
}

// isInteresting takes turns in selecting the structure, the fields of a record that follow its revision, any data, and any byte.
// before says of the byte and of some before it whether they are structure.
func isInteresting(turn int, value byte, before []bool) bool {
	switch turn % 4 {
	case 0:
		return before[len(before)-1]
	case 1:
		return before[0]
	case 2:
		return value != 0
	}
	return true
}

func TestAStreamCheckFailsWithItsFile(t *testing.T) {
	t.Parallel()
	c := mvccdb.NewStreamChecker(&memoryFile{isFull: true}, mvccdb.StreamCheckOptions{Wanted: isWanted, Visit: func(*mvccdb.Record) {}})
	_, _ = c.Write(kubernetes(t))
	if flawless, err := c.Finish(t.Context()); flawless != nil || !errors.Is(err, errFull) {
		t.Errorf("got %v and %v, want the error of the file", flawless, err)
	}
}

// FuzzStreamCheck changes bytes of a real database as FuzzCheck does.
func FuzzStreamCheck(f *testing.F) {
	good := kubernetes(f)
	f.Add([]byte{0, 0, 20, 1})
	f.Add([]byte{4, 0x30, 0x0c, 0x7f})
	f.Fuzz(func(t *testing.T, changes []byte) {
		b := bytes.Clone(good)
		for ; len(changes) >= 4; changes = changes[4:] {
			b[(int(changes[0])<<16|int(changes[1])<<8|int(changes[2]))%len(b)] = changes[3]
		}
		wantSameAsCheck(t, b)
	})
}
