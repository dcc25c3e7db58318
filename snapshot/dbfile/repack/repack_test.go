package repack_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile/repack"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func fail(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A sample is a database that bbolt writes and reads.
type sample struct {
	*testing.T
	path     string
	pageSize int
	largest  int // size of a value
	random   *rand.Rand
}

// record returns a revision as etcd stores it. Most values are much smaller than the largest.
func (s *sample) record(rev int) (key, value []byte) {
	key = binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, uint64(rev)), '_'), 0)
	value, err := proto.Marshal(&mvccpb.KeyValue{
		Key: fmt.Append(nil, rev), CreateRevision: int64(rev), ModRevision: int64(rev), Version: 1,
		Value: bytes.Repeat([]byte{byte(rev)}, s.random.IntN(s.largest)>>s.random.IntN(6)),
	})
	fail(s.T, err)
	return key, value
}

func (s *sample) update(fn func(*bolt.Tx)) {
	db, err := bolt.Open(s.path, 0o600, &bolt.Options{PageSize: s.pageSize, NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	fail(s.T, err)
	defer db.Close()
	fail(s.T, db.Update(func(tx *bolt.Tx) error { fn(tx); return nil }))
}

// newSample writes records in a random order, so the pages are scattered and some are free.
func newSample(t *testing.T, records, pageSize, largest int) *sample {
	t.Helper()
	s := &sample{t, filepath.Join(t.TempDir(), "db"), pageSize, largest, rand.New(rand.NewPCG(uint64(records), 0))}
	s.update(func(tx *bolt.Tx) {
		for name, elements := range map[string]int{"alarm": 0, "authUsers": 60, "key": 0, "lease": 200, "meta": 2} {
			b, err := tx.CreateBucket([]byte(name))
			fail(t, err)
			for i := range elements {
				fail(t, b.Put(fmt.Append(nil, i), []byte(name)))
			}
		}
	})
	for part := range slices.Chunk(s.random.Perm(records), 200) {
		s.update(func(tx *bolt.Tx) {
			for _, i := range part {
				fail(t, tx.Bucket([]byte("key")).Put(s.record(i+2)))
			}
		})
	}
	return s
}

// content returns all values by bucket and key, after bbolt has checked the file.
func (s *sample) content() map[[2]string]string {
	all := map[[2]string]string{}
	s.update(func(tx *bolt.Tx) {
		for err := range tx.Check() {
			s.Error(err)
		}
		fail(s.T, tx.ForEach(func(name []byte, b *bolt.Bucket) error {
			all[[2]string{string(name)}] = ""
			return b.ForEach(func(key, _ []byte) error {
				all[[2]string{string(name), string(key)}] = string(b.Get(key)) // uses the keys of the branches
				return nil
			})
		}))
	})
	return all
}

// open returns the database and its file, after a scan has found no damage.
func (s *sample) open() (*os.File, *mvccdb.DB) {
	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	fail(s.T, err)
	s.Cleanup(func() { f.Close() })
	size, err := f.Seek(0, io.SeekEnd)
	fail(s.T, err)
	db, err := mvccdb.Open(f, size)
	fail(s.T, err)
	fail(s.T, mvccdb.Scan(s.Context(), db, mvccdb.Options{}, func(*mvccdb.Batch) (int, error) { return 0, nil }, func(int) error { return nil }))
	return f, db
}

// firstAdded is a revision after those of all samples.
const firstAdded = 100_000

// prepend adds records in parts of random sizes, and calls seen with each record.
func (s *sample) prepend(packed *repack.Database, out io.Writer, count int, seen func(key, value []byte)) (err error) {
	for end := count; end > 0 && err == nil; {
		begin := max(0, end-s.random.IntN(2+count))
		err = packed.Prepend(out, func(yield func(key, value []byte) bool) {
			for i := begin; i < end; i++ {
				key, value := s.record(firstAdded + i)
				seen(key, value)
				if !yield(key, value) {
					return
				}
			}
		})
		end = begin
	}
	return err
}

// repack keeps a percentage of the records and adds some. It returns the old and the new size.
func (s *sample) repack(keep, add int) (before, after int64) {
	want, rev := s.content(), 1
	old, db := s.open()
	var out bytes.Buffer
	packed := repack.New(s.pageSize)
	fail(s.T, s.prepend(packed, &out, add, func(key, value []byte) { want[[2]string{"key", string(key)}] = string(value) }))
	meta, err := packed.Finish(s.Context(), &out, db, func() bool {
		rev++
		stays := s.random.IntN(100) < keep
		if key, _ := s.record(rev); !stays {
			delete(want, [2]string{"key", string(key)})
		}
		return stays
	}, func(pages []mvccdb.Run) { // released pages are lost
		for _, r := range pages {
			_, err := old.WriteAt(make([]byte, int(r.Count)*db.PageSize()), int64(r.First)*int64(db.PageSize()))
			fail(s.T, err)
		}
	})
	fail(s.T, err)
	copy(out.Bytes(), meta)
	fail(s.T, os.WriteFile(s.path, out.Bytes(), 0o600))
	s.open()
	if got := s.content(); !maps.Equal(got, want) {
		s.Fatalf("bbolt reads %d elements that differ from the %d expected ones", len(got), len(want))
	}
	return db.Extent(), int64(out.Len())
}

func TestThePageSizeCanChange(t *testing.T) {
	t.Parallel()
	s := newSample(t, 500, 16384, 2000)
	s.pageSize = 4096
	s.repack(50, 100)
}

func TestBboltReadsWhatWasKeptAndAdded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ records, pageSize, largest, keep, add int }{
		"empty":             {0, 4096, 10, 0, 0},
		"inside the root":   {3, 4096, 10, 100, 1},
		"one added leaf":    {3, 4096, 10, 0, 1},
		"nothing stays":     {500, 4096, 2000, 0, 0},
		"grows":             {10, 4096, 9000, 100, 1000},
		"four levels":       {4000, 512, 900, 80, 1000},
		"large values":      {300, 4096, 200_000, 50, 100},
		"large pages":       {2000, 65536, 300, 50, 2000},
		"many in each page": {10, 4 << 20, 1, 100, 70_000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newSample(t, c.records, c.pageSize, c.largest).repack(c.keep, c.add)
		})
	}
}

// A restored database must fit into the quota that was enough for the cluster.
func TestTheNewFileIsNoLarger(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for _, largest := range []int{1000, 20_000} {
		s := newSample(t, 3000, 4096, largest)
		for _, keep := range []int{100, 50} {
			if before, after := s.repack(keep, 30*(100-keep)); after > before*105/100 {
				t.Errorf("values up to %d bytes, %d%% kept: the file grew from %d to %d bytes", largest, keep, before, after)
			}
		}
	}
}

// bbolt panics when it deletes from the only child of a branch.
func TestBboltCanDeleteTheLastRecordOfEveryTree(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	for records := 1; records < 350; records += 4 { // up to 35 leaves, of which a branch holds 15
		s := newSample(t, 0, 512, 1)
		s.repack(0, records)
		s.update(func(tx *bolt.Tx) {
			c := tx.Bucket([]byte("key")).Cursor()
			c.Last()
			fail(t, c.Delete())
		})
	}
}

// failingWriter fails once, after so many writes.
type failingWriter struct{ left int }

func (w *failingWriter) Write(b []byte) (int, error) {
	w.left--
	if w.left == -1 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func TestEveryFailedWriteIsReported(t *testing.T) {
	t.Parallel()
	s := newSample(t, 600, 4096, 1000)
	for good := 0; ; good++ {
		w := &failingWriter{good}
		_, db := s.open()
		packed := repack.New(s.pageSize)
		err := s.prepend(packed, w, 600, func(_, _ []byte) {})
		if err == nil {
			_, err = packed.Finish(t.Context(), w, db, func() bool { return true }, func([]mvccdb.Run) {})
		}
		if w.left >= 0 {
			fail(t, err)
			return
		}
		if !errors.Is(err, io.ErrShortWrite) {
			t.Fatalf("write %d failed, but the result is %v", good+1, err)
		}
	}
}
