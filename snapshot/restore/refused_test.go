package restore_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// refusedCase is a restore that must fail.
type refusedCase struct {
	bytes  func() []byte
	reader func(io.Reader) io.Reader
	opts   func(*restore.Options)
	want   string
}

func (tc refusedCase) check(t *testing.T) {
	tc.checkRestoreTo(t, 0)
	tc.checkRestoreTo(t, 290)
}

func (tc refusedCase) checkRestoreTo(t *testing.T, revision int64) {
	dir := filepath.Join(t.TempDir(), "d")
	opts := snapshottest.Single(dir)
	opts.ToRevision = revision
	if tc.opts != nil {
		tc.opts(&opts)
	}
	sources := []restore.Source{snapshottest.Source(tc.bytes())}
	if tc.reader != nil {
		sources[0].Reader = tc.reader(sources[0].Reader)
	} else {
		sources = append(sources, fileSource(t, tc.bytes())) // this one is checked while it is copied
	}
	for _, src := range sources {
		_, err := restore.Run(t.Context(), src, opts)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("restore of %T to revision %d: %v, want %q", src.Reader, revision, err, tc.want)
		}
		if _, err := os.Stat(dir); !os.IsNotExist(err) {
			t.Errorf("stat of the target: %v, want nothing left", err)
		}
	}
}

func TestADamagedSnapshotLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	good := snapshottest.Kubernetes()
	for name, tc := range map[string]refusedCase{
		"nothing":       {bytes: func() []byte { return nil }, want: "the file is empty"},
		"a text file":   {bytes: func() []byte { return []byte("not a database\n") }, want: "it looks like a text file"},
		"a zstd file":   {bytes: func() []byte { return append([]byte("\x28\xb5\x2f\xfd"), make([]byte, 600)...) }, want: "zstd"},
		"a missing end": {bytes: func() []byte { return good[:90000] }, want: "the file is truncated: 90000 bytes"},
		"no hash (gardener/etcd-backup-restore#749)": {bytes: func() []byte { return good[:len(good)-32] }, want: "no SHA-256 at its end"},
		"a changed bit": {bytes: func() []byte { return snapshottest.Flip(good, 100_000) }, want: "it was changed or damaged"},
		"a damaged file without its hash check (etcd-io/etcd#16052)": {
			bytes: func() []byte { return good[:9000] },
			opts:  func(o *restore.Options) { o.SkipHashCheck = true },
			want:  "the file is truncated: 9000 bytes, but the database needs 307200",
		},
		"a zeroed page without the hash check (etcd-io/bbolt#581)": {
			bytes: func() []byte { return snapshottest.ZeroPage(good) },
			opts:  func(o *restore.Options) { o.SkipHashCheck = true },
			want:  "page 40",
		},
		"a malformed revision key (etcd-io/etcd PR #21879)": {
			bytes: func() []byte { return withRecord(t, good, []byte{1, 2, 3, 4, 5}, []byte{1}) },
			opts:  func(o *restore.Options) { o.SkipHashCheck = true },
			want:  "revision key 0102030405 has 5 bytes",
		},
	} {
		t.Run(name, tc.check)
	}
}

// A restore to a revision reads the snapshot before it is checked, and drops most records. It must
// still report the same damage as a restore of the newest state.
func TestLongARestoreToARevisionHidesNoDamage(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	good, damaged := snapshottest.Kubernetes(), 0
	errorOf := func(b []byte, revision int64) error {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.ToRevision, opts.SkipHashCheck, opts.Accept = revision, true, func(restore.Copied) error { return errBroken }
		_, err := restore.Run(t.Context(), snapshottest.Source(b), opts)
		return err
	}
	files := [][]byte{withVersion(t, good, 2)}
	for page := 2; page < len(good)/4096; page++ {
		files = append(files, snapshottest.Flip(good, page*4096+page%32))
	}
	for i, b := range files {
		want := errorOf(b, 0)
		if got := errorOf(b, 290); got.Error() != want.Error() {
			t.Errorf("file %d: %v, want %v", i, got, want)
		}
		if errors.Is(want, mvccdb.ErrDamaged) {
			damaged++
		} else if i == 0 {
			t.Errorf("a skipped version: %v, want damage", want)
		}
	}
	if damaged < len(files)/3 {
		t.Errorf("only %d of %d files are damaged", damaged, len(files))
	}
}

// withVersion returns the Kubernetes snapshot b with a new key of this version. All its pages are valid.
func withVersion(t *testing.T, b []byte, version int64) []byte {
	t.Helper()
	value, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte("new"), CreateRevision: 294, ModRevision: 295, Version: version})
	fail(t, err)
	return withRecord(t, b, mvcc.RevToBytes(mvcc.Revision{Main: 295}, mvcc.NewRevBytes()), value)
}

func TestAFailedRestoreLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	good := snapshottest.Kubernetes()
	for name, tc := range map[string]refusedCase{
		"a source that fails": {
			bytes: func() []byte { return good },
			reader: func(r io.Reader) io.Reader {
				return io.MultiReader(io.LimitReader(r, 50_000), iotest.ErrReader(errBroken))
			},
			want: errBroken.Error(),
		},
		"a name that is not in the cluster": {
			bytes: func() []byte { return good },
			opts:  func(o *restore.Options) { o.Name = "m9" },
			want:  `couldn't find local name "m9"`,
		},
		"Accept returns an error": {
			bytes: func() []byte { return good },
			opts:  func(o *restore.Options) { o.Accept = func(restore.Copied) error { return errBroken } },
			want:  errBroken.Error(),
		},
		"a bump past the last revision": {
			bytes: func() []byte { return good },
			opts:  func(o *restore.Options) { o.Bump = restore.Bump{By: 1<<63 - 200, Compacted: true} },
			want:  "exceeds the largest revision",
		},
	} {
		t.Run(name, tc.check)
	}
}

var errBroken = errors.New("the connection broke")

// withRecord returns b with a raw record added to its key bucket by bbolt.
func withRecord(t *testing.T, b, key, value []byte) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, b[:len(b)-32], 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error { return tx.Bucket([]byte(mvccdb.KeyBucket)).Put(key, value) })
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	b, err = os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// withMetaField returns b with 8 other bytes in its first meta page, and a valid checksum.
func withMetaField(b []byte, offset int, value uint64) []byte {
	b = bytes.Clone(b)
	binary.NativeEndian.PutUint64(b[offset:], value)
	sum := fnv.New64a()
	sum.Write(b[16:72])
	binary.NativeEndian.PutUint64(b[72:], sum.Sum64())
	return b
}

// bbolt trusts every meta page with a valid checksum, and can then panic.
func TestAnInvalidMetaPageIsReportedAndNeverUsed(t *testing.T) {
	t.Parallel()
	const pageSize, freelist, pages = 24, 48, 56 // offsets
	for _, field := range []int{pages, freelist, pageSize} {
		for _, revision := range []int64{0, 290} {
			opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
			opts.SkipHashCheck, opts.ToRevision = true, revision
			r, err := restore.Run(t.Context(), snapshottest.Source(withMetaField(snapshottest.Kubernetes(), field, 1)), opts)
			if err != nil || r.MetaDamage == nil {
				t.Errorf("offset %d, revision %d: %v, want a restore that reports the damage", field, revision, err)
			}
		}
	}
}

// The last leaf contains the newest revisions, so no gap shows that they are missing.
func TestAnEmptiedLeafIsDamage(t *testing.T) {
	t.Parallel()
	b := bytes.Clone(snapshottest.Kubernetes())
	db, err := mvccdb.Open(bytes.NewReader(b), int64(len(b)))
	fail(t, err)
	var last uint64
	fail(t, mvccdb.Scan(t.Context(), db, mvccdb.Options{Buckets: []string{mvccdb.KeyBucket}},
		func(b *mvccdb.Batch) (uint64, error) { return b.Elements[len(b.Elements)-1].Page, nil },
		func(page uint64) error { last = page; return nil }))
	clear(b[last*4096:][10:4096]) // all but its number and its type
	refusedCase{bytes: func() []byte { return b }, opts: func(o *restore.Options) { o.SkipHashCheck = true }, want: "has no elements"}.check(t)
}

// A database has two meta pages, and one of them may be damaged. Like upstream,
// etcdkit restores such a file.
func TestARestoreNeedsOneGoodMetaPage(t *testing.T) {
	t.Parallel()
	const pageSize = 4096
	for page := range 2 {
		opts := snapshottest.Single(filepath.Join(t.TempDir(), "d"))
		opts.SkipHashCheck = true
		r, err := restore.Run(t.Context(), snapshottest.Source(snapshottest.Flip(snapshottest.Kubernetes(), page*pageSize+40)), opts)
		if err != nil || r.MetaDamage == nil {
			t.Fatalf("meta page %d: %v, want a restore that reports the damage", page, err)
		}
		db, err := os.ReadFile(dbfile.PathIn(opts.DataDir))
		if err != nil {
			t.Fatal(err)
		}
		if report := checked(t, db); report.DamageCount > 0 {
			t.Errorf("meta page %d: the restored database is damaged: %v", page, report.Damage)
		}
		opts.ToRevision = 290
		if _, err := restore.Plan(t.Context(), snapshottest.Source(snapshottest.Flip(snapshottest.Kubernetes(), page*pageSize+40)), opts); err != nil {
			t.Errorf("meta page %d: plan of a revision: %v", page, err)
		}
	}
}

// endless is a reader without an end. It counts the bytes that are read.
type endless struct{ read int64 }

func (e *endless) Read(b []byte) (int, error) {
	clear(b)
	e.read += int64(len(b))
	return len(b), nil
}

// A stream of unknown length could fill the disk before any other check fails.
func TestAnEndlessStreamIsRefusedAtItsFirstPage(t *testing.T) {
	t.Parallel()
	e := &endless{}
	src := restore.Source{Name: "/dev/zero", Reader: io.LimitReader(e, 4<<20)} // a failing test must not fill the disk
	_, err := restore.Run(t.Context(), src, snapshottest.Single(filepath.Join(t.TempDir(), "d")))
	_, planErr := restore.Plan(t.Context(), src, snapshottest.Single(filepath.Join(t.TempDir(), "d")))
	if err == nil || planErr == nil || e.read > 1<<20 {
		t.Errorf("restore: %v, plan: %v, after %d bytes", err, planErr, e.read)
	}
}
