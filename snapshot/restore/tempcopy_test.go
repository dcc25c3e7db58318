package restore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// tempCopyOf returns a copy of b in a folder of its own.
func tempCopyOf(t *testing.T, b []byte, fileSize int64) *tempCopy {
	t.Helper()
	temp := &tempCopy{path: filepath.Join(t.TempDir(), "db"), fileSize: fileSize}
	t.Cleanup(func() {
		if err := temp.Close(); err != nil || filesOf(temp) > 0 {
			t.Errorf("%v, and %d files are left", err, filesOf(temp))
		}
	})
	for piece := range slices.Chunk(b, 7001) {
		if n, err := temp.Write(piece); err != nil || n != len(piece) {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(piece), err)
		}
	}
	return temp
}

func filesOf(temp *tempCopy) int {
	files, _ := filepath.Glob(temp.path + "*")
	return len(files)
}

func TestATemporaryCopyReadsLikeOneFile(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 1, 999, 1000, 1001, 8000} {
		b := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
		temp := tempCopyOf(t, b, 1000)
		if err := iotest.TestReader(io.NewSectionReader(temp, 0, temp.size), b); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		if n, err := temp.ReadAt(make([]byte, size+1), 0); n != size || !errors.Is(err, io.EOF) {
			t.Errorf("a read past the end of %d bytes returned %d, %v", size, n, err)
		}
	}
}

func TestALargeCopyHasFewFiles(t *testing.T) {
	t.Parallel()
	for _, size := range []int64{-1 << 40, 0, 4<<30 + 32, 100 << 30, math.MaxInt64} {
		if temp := newTempCopy("db", size); temp.fileSize <= 0 || size/temp.fileSize >= maxTempFiles {
			t.Errorf("a copy of %d bytes has files of %d bytes", size, temp.fileSize)
		}
	}
}

// scattered returns a database with pages in a random order, free pages, overflow pages and several levels. It also returns its values.
func scattered(t *testing.T, pageSize int) ([]byte, map[string]string) {
	t.Helper()
	path, values, random := filepath.Join(t.TempDir(), "db"), map[string]string{}, rand.New(rand.NewPCG(1, 2))
	db, err := bolt.Open(path, 0o600, &bolt.Options{PageSize: pageSize, NoSync: true, NoGrowSync: true})
	if err != nil {
		t.Fatal(err)
	}
	for part := range slices.Chunk(random.Perm(1500), 100) {
		err = errors.Join(err, db.Update(func(tx *bolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists(fmt.Append(nil, part[0]%3))
			for _, i := range part {
				key := fmt.Sprint(i)
				values[key] = string(bytes.Repeat([]byte(key), random.IntN(500)>>random.IntN(6)))
				err = errors.Join(err, bucket.Put([]byte(key), []byte(values[key])))
			}
			return err
		}))
	}
	err = errors.Join(err, db.Close())
	b, readErr := os.ReadFile(path)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	return b, values
}

// A part of the copy is deleted only after the last read of all its pages, including branch pages, and only once the snapshot is
// accepted.
func TestATemporaryCopyShrinksWhileItIsRead(t *testing.T) {
	t.Parallel()
	const pageSize = 512
	b, want := scattered(t, pageSize)
	for filePages, cramped := range map[int64]bool{2: false, 7: false, 100: true} {
		temp := tempCopyOf(t, b, filePages*pageSize)
		db, err := mvccdb.Open(temp, temp.size)
		if err != nil {
			t.Fatal(err)
		}
		scan := func(workers int, fn func(*mvccdb.Batch)) {
			each := func(b *mvccdb.Batch) (int, error) { fn(b); return 0, nil }
			if err := mvccdb.Scan(t.Context(), db, mvccdb.Options{Workers: workers}, each, func(int) error { return nil }); err != nil {
				t.Fatalf("files of %d pages: %v", filePages, err)
			}
		}
		scan(3, func(b *mvccdb.Batch) { temp.need(b.Read, pageSize) })
		release, got := temp.beginRelease(pageSize, cramped), map[string]string{}
		scan(1, func(b *mvccdb.Batch) {
			release(b.Read)
			for _, e := range b.Elements {
				got[string(e.RawKey)] = string(e.RawValue)
			}
		})
		_ = temp.deleting.Wait() // Close returns the error
		if !maps.Equal(got, want) || filesOf(temp) > 0 {
			t.Errorf("files of %d pages: the values are equal: %t, and %d files are left", filePages, maps.Equal(got, want), filesOf(temp))
		}
	}
}
