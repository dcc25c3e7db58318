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
	"github.com/etcdkit/etcdkit/internal/repack"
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

// open returns the database and its files, after a scan has found no damage.
func (s *sample) open() (repack.Files, *mvccdb.DB) {
	f, err := os.OpenFile(s.path, os.O_RDWR, 0)
	fail(s.T, err)
	s.Cleanup(func() { f.Close() })
	size, err := f.Seek(0, io.SeekEnd)
	fail(s.T, err)
	db, err := mvccdb.Open(f, size)
	fail(s.T, err)
	spare, err := os.Create(s.path + ".spare")
	fail(s.T, err)
	s.Cleanup(func() { spare.Close() })
	files := repack.Files{Old: f, InUse: new(mvccdb.PageSet), Spare: spare}
	fail(s.T, mvccdb.Scan(s.Context(), db, mvccdb.Options{Reached: files.InUse}, func(*mvccdb.Batch) (int, error) { return 0, nil }, func(int) error { return nil }))
	return files, db
}

// repack keeps a percentage of the records and adds some. It returns the old and the new size.
func (s *sample) repack(keep, add int) (before, after int64) {
	want, rev := s.content(), 1
	files, db := s.open()
	files.Release = func(f *os.File, offset, size int64) {
		_, err := f.WriteAt(make([]byte, size), offset)
		fail(s.T, err)
	}
	out := io.NewOffsetWriter(files.Old, 0)
	packed, err := repack.Overwrite(s.Context(), files, out, func() bool {
		rev++
		stays := s.random.IntN(100) < keep
		if key, _ := s.record(rev); !stays {
			delete(want, [2]string{"key", string(key)})
		}
		return stays
	})
	fail(s.T, errors.Join(err, files.Spare.Close()))
	for i := 1; i <= add; i++ {
		key, value := s.record(rev + i)
		want[[2]string{"key", string(key)}] = string(value)
		fail(s.T, packed.Append(key, value))
	}
	meta, err := packed.Finish()
	fail(s.T, err)
	after, err = out.Seek(0, io.SeekCurrent)
	fail(s.T, err)
	_, err = out.WriteAt(meta, 0)
	fail(s.T, errors.Join(err, files.Old.Truncate(after)))
	s.open()
	if got := s.content(); !maps.Equal(got, want) {
		s.Fatalf("bbolt reads %d elements that differ from the %d expected ones", len(got), len(want))
	}
	return db.Extent(), after
}

func TestBboltReadsWhatWasKeptAndAdded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ records, pageSize, largest, keep, add int }{
		"empty":             {0, 4096, 10, 0, 0},
		"inside the root":   {3, 4096, 10, 100, 1},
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
	for records := 100; records < 350; records += 4 { // about 10 to 35 leaves, of which a branch holds 15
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
	if w.left--; w.left == -1 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func TestEveryFailedWriteIsReported(t *testing.T) {
	t.Parallel()
	s := newSample(t, 600, 4096, 1000)
	for good := 0; ; good++ {
		w := &failingWriter{good}
		files, _ := s.open()
		packed, err := repack.Overwrite(t.Context(), files, w, keepAll)
		for rev := 1000; rev < 1600 && err == nil; rev++ {
			err = packed.Append(s.record(rev))
		}
		if err == nil {
			_, err = packed.Finish()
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

func keepAll() bool { return true }

func TestAPageThatCannotBeSavedIsNotOverwritten(t *testing.T) {
	t.Parallel()
	files, _ := newSample(t, 600, 4096, 1000).open()
	readOnly, err := os.Open(files.Spare.Name())
	fail(t, err)
	defer readOnly.Close()
	files.Spare = readOnly
	_, err = repack.Overwrite(t.Context(), files, io.NewOffsetWriter(files.Old, 0), keepAll)
	if failed, ok := errors.AsType[*os.PathError](err); !ok || failed.Path != readOnly.Name() {
		t.Errorf("got %v, want the error of the spare file", err)
	}
}

func TestLeavesInTheOrderOfTheirRevisionsAreNotSaved(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0, 4096, 4000)
	_, size := s.repack(0, 3000)
	files, _ := s.open()
	released := map[*os.File]int64{}
	files.Release = func(f *os.File, _, size int64) { released[f] += size }
	_, err := repack.Overwrite(t.Context(), files, io.NewOffsetWriter(files.Old, 0), keepAll)
	fail(t, err)
	spare, err := os.ReadFile(files.Spare.Name())
	fail(t, err)
	if saved := int64(len(spare) - bytes.Count(spare, []byte{0})); saved > size/10 || released[files.Old] < size*9/10 {
		t.Errorf("%d of %d bytes were saved, and %d released", saved, size, released[files.Old])
	}
}
