package snapshot_test

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// A small file without a manifest can decompress to a huge one. Reading stops at the size
// in the database, or at once if it is none.
func TestDecompressionWithoutAManifestIsBounded(t *testing.T) {
	t.Parallel()
	good, err := os.ReadFile("../test/support/snapshottest/testdata/kubernetes.db")
	if err != nil {
		t.Fatal(err)
	}
	const tail = 256 << 20
	for name, tc := range map[string]struct {
		head []byte
		most int64 // bytes that are read before the error
		want error
		text string
	}{
		"zeros":            {nil, 0, mvccdb.ErrDamaged, "no bbolt signature"},
		"after a database": {good, 80 << 20, stream.ErrIncomplete, "larger than the database in it"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, err := openFile(t, compressedFile(t, tc.head, tail), repository.OpenOptions{AnyTrailer: true})
			if err != nil {
				t.Fatal(err)
			}
			n, err := io.Copy(io.Discard, o)
			if !errors.Is(err, tc.want) || n > tc.most || !strings.Contains(err.Error(), tc.text) {
				t.Errorf("read %d bytes, %v; want at most %d, %v", n, err, tc.most, tc.want)
			}
			if err := o.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// verify called such a file intact, apart from its missing SHA-256.
func TestVerifyNamesDataAfterTheDatabase(t *testing.T) {
	t.Parallel()
	good, err := os.ReadFile("../test/support/snapshottest/testdata/kubernetes.db")
	if err != nil {
		t.Fatal(err)
	}
	v, err := verify.File(t.Context(), compressedFile(t, good, 128<<20), verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || v.Result != repository.ResultBad || !strings.Contains(v.Checks[len(v.Checks)-1].Detail, "larger than the database in it") {
		t.Errorf("got %+v, %v", v, err)
	}
}

// A database can also say that it is huge itself.
func TestAHugeDatabaseWithoutAManifestNeedsSpace(t *testing.T) {
	t.Parallel()
	huge, err := os.ReadFile("../test/support/snapshottest/testdata/kubernetes.db")
	if err != nil {
		t.Fatal(err)
	}
	for _, meta := range []int{16, 4096 + 16} {
		binary.LittleEndian.PutUint64(huge[meta+40:], 1<<40) // the number of pages
		sum := fnv.New64a()
		sum.Write(huge[meta : meta+56])
		binary.LittleEndian.PutUint64(huge[meta+56:], sum.Sum64())
	}
	v, err := verify.File(t.Context(), compressedFile(t, huge, 8<<20), verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if !errors.Is(err, freespace.ErrTooLittle) {
		t.Errorf("verified: %+v, %v; want %v", v, err, freespace.ErrTooLittle)
	}
}

// compressedFile returns the path of a file with head and so many zeros, compressed.
func compressedFile(t *testing.T, head []byte, zeros int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db.zst")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	w, err := zstd.NewWriter(file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(head)
	for block := make([]byte, 1<<20); zeros > 0 && err == nil; zeros -= len(block) {
		_, err = w.Write(block)
	}
	if err := errors.Join(err, w.Close(), file.Close()); err != nil {
		t.Fatal(err)
	}
	return path
}
