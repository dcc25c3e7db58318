package restore_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// fileSource writes b to a file, and returns a source that reads it.
func fileSource(t testing.TB, b []byte) restore.Source {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return restore.Source{Name: "backup.db", Reader: f, At: f, Size: int64(len(b))}
}

func TestARestoreReturnsTheHashesOfTheSnapshot(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	for _, piece := range []int{1, 31, 32, 33, 5000, len(b)} {
		src := snapshottest.Source(b)
		src.Reader = pieces{bytes.NewReader(b), piece}
		r, err := restore.Run(t.Context(), src, snapshottest.Single(filepath.Join(t.TempDir(), "d")))
		if err != nil {
			t.Fatal(err)
		}
		if r.FileSHA256 != sha256.Sum256(b) || r.DatabaseSHA256 != sha256.Sum256(b[:len(b)-32]) || r.FileSize != int64(len(b)) {
			t.Errorf("read in pieces of %d: %d bytes, file %x, database %x", piece, r.FileSize, r.FileSHA256, r.DatabaseSHA256)
		}
	}
}

// pieces is a reader that returns at most n bytes at a time.
type pieces struct {
	io.Reader
	n int
}

func (p pieces) Read(b []byte) (int, error) { return p.Reader.Read(b[:min(len(b), p.n)]) }

// The restored database is the same for a file, a stream and a pipe. It has the
// form that etcd writes: no SHA-256 at its end, and no list of free pages.
func TestAFileAStreamAndAPipeAreRestoredAlike(t *testing.T) {
	t.Parallel()
	b := snapshottest.Kubernetes()
	pipe, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = to.Write(b) // if the reader ends too early, the hash below differs
		_ = to.Close()
	}()
	defer pipe.Close()
	var databases [][]byte
	for _, src := range []restore.Source{fileSource(t, b), snapshottest.Source(b), {Name: "pipe", Reader: pipe}} {
		dir := filepath.Join(t.TempDir(), "d")
		r, err := restore.Run(t.Context(), src, snapshottest.Single(dir))
		if err != nil {
			t.Fatal(err)
		}
		if r.FileSHA256 != sha256.Sum256(b) {
			t.Errorf("%T: SHA-256 %x", src.Reader, r.FileSHA256)
		}
		db, err := os.ReadFile(dbfile.PathIn(dir))
		if err != nil {
			t.Fatal(err)
		}
		databases = append(databases, db)
		if report := checked(t, db); len(db) != len(b)-sha256.Size || report.DamageCount > 0 || report.Revision != r.Revision {
			t.Errorf("%T: %d bytes, revision %d, damage %v", src.Reader, len(db), report.Revision, report.Damage)
		}
	}
	if !bytes.Equal(databases[0], databases[1]) || !bytes.Equal(databases[0], databases[2]) {
		t.Error("the databases differ")
	}
}

func checked(t testing.TB, b []byte) *mvccdb.Report {
	t.Helper()
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	r, err := db.Check(t.Context(), mvccdb.CheckOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// The check and the copy read the file separately, so it must not change.
func TestAFileThatChangesWhileItIsReadIsNotRestored(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "d")
	src, opts := fileSource(t, snapshottest.Kubernetes()), snapshottest.Single(dir)
	opts.Progress = func(int64, int64) {
		if err := os.Chtimes(src.Reader.(*os.File).Name(), time.Time{}, time.Unix(1, 0)); err != nil {
			t.Error(err)
		}
	}
	if _, err := restore.Run(t.Context(), src, opts); !errors.Is(err, restore.ErrChanged) {
		t.Errorf("got %v, want ErrChanged", err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("stat of the target: %v, want nothing left", err)
	}
}

// FuzzRestore restores changed databases without the check of their hash. If a
// database passes the check of its structure, its restore must work.
func FuzzRestore(f *testing.F) {
	good := snapshottest.Kubernetes()
	f.Add([]byte{0, 0, 20, 1})
	f.Add([]byte{1, 0x10, 0x0c, 0xff, 0, 0x40, 0x08, 0x01})
	f.Fuzz(func(t *testing.T, changes []byte) {
		b := bytes.Clone(good[:len(good)-sha256.Size])
		for ; len(changes) >= 4; changes = changes[4:] {
			at := int(changes[0])<<16 | int(changes[1])<<8 | int(changes[2])
			b[at%len(b)] = changes[3]
		}
		dir := filepath.Join(t.TempDir(), "d")
		opts := snapshottest.Single(dir)
		opts.SkipHashCheck = true
		if _, err := restore.Run(t.Context(), snapshottest.Source(b), opts); err != nil {
			if _, err := os.Stat(dir); !os.IsNotExist(err) {
				t.Errorf("stat of the target: %v, want nothing left", err)
			}
			return
		}
		db, err := os.ReadFile(dbfile.PathIn(dir))
		if err != nil {
			t.Fatal(err)
		}
		if report := checked(t, db); report.DamageCount > 0 {
			t.Errorf("the restored database is damaged: %v", report.Damage)
		}
	})
}

func TestARestoreRefusesASourceThatEndsTooEarly(t *testing.T) {
	t.Parallel()
	var packed bytes.Buffer
	w, err := zstd.NewWriter(&packed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(snapshottest.Kubernetes()); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := zstd.NewReader(bytes.NewReader(packed.Bytes()[:packed.Len()/2]))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	src := restore.Source{Name: "cut.zst", Reader: r}
	if _, err := restore.Run(t.Context(), src, snapshottest.Single(filepath.Join(t.TempDir(), "d"))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want io.ErrUnexpectedEOF", err)
	}
}
