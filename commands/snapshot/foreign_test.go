package snapshot_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/json"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/minio/minio-go/v7"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/s3test"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// must returns the result of a call, or fails the test: must(os.Open(path))(t).
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// through returns what a writer makes of some data.
func through[W io.WriteCloser](t *testing.T, data []byte, open func(io.Writer) W) []byte {
	var packed bytes.Buffer
	w := open(&packed)
	must(w.Write(data))(t)
	check(t, w.Close())
	return packed.Bytes()
}

// zipped returns an archive whose last file has the data. With sizesFirst, it is written like zip(1) does.
func zipped(t *testing.T, data []byte, sizesFirst bool) []byte {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	must(w.Create("directory/"))(t)
	must(must(w.Create("directory/notes"))(t).Write([]byte("some text")))(t)
	if size := uint64(len(data)); sizesFirst {
		must(must(w.CreateRaw(&zip.FileHeader{Name: "../snap", CRC32: crc32.ChecksumIEEE(data), CompressedSize64: size, UncompressedSize64: size}))(t).Write(data))(t)
	} else {
		must(must(w.Create("../snap"))(t).Write(data))(t)
	}
	check(t, w.Close())
	return packed.Bytes()
}

func tarred(t *testing.T, data []byte) []byte {
	return through(t, data, func(out io.Writer) *tar.Writer {
		w := tar.NewWriter(out)
		check(t, w.WriteHeader(&tar.Header{Name: "pki/ca.crt", Size: 4}))
		must(w.Write([]byte("cert")))(t)
		check(t, w.WriteHeader(&tar.Header{Name: "etcd-snapshot.db", Size: int64(len(data))}))
		return w
	})
}

// foreignFiles returns a snapshot as other tools store it, by the name of the file, and the file of the identity.
func foreignFiles(t *testing.T, snap []byte) (files map[string][]byte, identity string) {
	key := must(age.GenerateX25519Identity())(t)
	identity = filepath.Join(t.TempDir(), "key")
	check(t, os.WriteFile(identity, []byte(key.String()), 0o600))
	small := through(t, snap, func(w io.Writer) *zstd.Encoder { return must(zstd.NewWriter(w))(t) })
	return map[string][]byte{
		"etcd-snapshot-node-1767225600":              snap,
		"etcd-snapshot-node-1767225600.zip":          zipped(t, snap, false),
		"stored.zip":                                 zipped(t, snap, true),
		"2026-01-01T00:00:00Z-000001/etcd.backup.gz": through(t, snap, gzip.NewWriter),
		"Full-00000000-00000100-1767225600.zlib":     through(t, snap, zlib.NewWriter),
		"k0s_backup_2026-01-01T00_00_00Z.tar.gz":     through(t, tarred(t, snap), gzip.NewWriter),
		"prod-2026-01-01T00:00:00Z.snap.zst.age":     through(t, small, func(w io.Writer) io.WriteCloser { return must(age.Encrypt(w, key.Recipient()))(t) }),
	}, identity
}

func writeFiles(t *testing.T, files map[string][]byte) (dir string) {
	dir = t.TempDir() + "/"
	for name, content := range files {
		check(t, os.MkdirAll(filepath.Dir(dir+name), 0o700))
		check(t, os.WriteFile(dir+name, content, 0o600))
	}
	return dir
}

// expectRun runs a command, and returns all of its output.
func expectRun(t *testing.T, code int, args ...string) (out, errs string) {
	t.Helper()
	got, out, errs := clitest.Kit(t, args...)
	if got != code {
		t.Fatalf("%q: exit code %d, want %d\n%s%s", args, got, code, out, errs)
	}
	return out, errs
}

func listedNames(t *testing.T, args ...string) (backups []repository.Manifest, foreign []string) {
	t.Helper()
	out, _ := expectRun(t, 0, append([]string{"snapshot", "list", "-o", "json"}, args...)...)
	var list struct {
		Backups []repository.Manifest
		Foreign []repository.Foreign
	}
	check(t, json.Unmarshal([]byte(out), &list))
	for _, f := range list.Foreign {
		foreign = append(foreign, f.Name)
	}
	return list.Backups, slices.Sorted(slices.Values(foreign))
}

func TestBackupsOfOtherToolsOpenAsTheyAre(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	files, identity := foreignFiles(t, snapshottest.Kubernetes())
	dir := writeFiles(t, files)
	want, _ := expectRun(t, 0, "db", "keys", dir+"etcd-snapshot-node-1767225600")
	for name := range files {
		expectRun(t, 0, "snapshot", "verify", dir+name, "--identity", identity, "--level", "decoded")
		restored := filepath.Join(t.TempDir(), "data")
		expectRun(t, 0, "snapshot", "restore", dir+name, "--identity", identity, "--data-dir", restored, "--bump-revision", "none")
		for _, source := range []string{dir + name, restored} {
			if got, _ := expectRun(t, 0, "db", "keys", source, "--identity", identity); got != want {
				t.Errorf("%s has other keys than the snapshot", source)
			}
		}
	}
	check(t, os.WriteFile(dir+"notes.txt", bytes.Repeat([]byte("no snapshot\n"), 100), 0o600))
	if _, foreign := listedNames(t, dir); !slices.Equal(foreign, slices.Sorted(maps.Keys(files))) {
		t.Errorf("listed %q", foreign)
	}
}

func TestOnlyDamageIsCalledDamage(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	snap, unknown := snapshottest.Kubernetes(), make([]byte, 10_001)
	must(rand.NewChaCha8([32]byte{}).Read(unknown))(t)
	packed, archive, stored := through(t, snap, gzip.NewWriter), zipped(t, snap, false), zipped(t, snap, true)
	nested := snap
	for range 5 {
		nested = through(t, nested, gzip.NewWriter)
	}
	for name, tc := range map[string]struct {
		content []byte
		code    int
	}{
		"xz":                   {append([]byte("\xfd7zXZ\x00"), unknown...), 4},
		"no known format":      {append([]byte{0x85}, unknown...), 4},
		"an incremental one":   {through(t, []byte(`[{"etcdEvent":{}}]`), gzip.NewWriter), 4},
		"a tar of other files": {through(t, tarred(t, []byte("text")), gzip.NewWriter), 4},
		"a zip of other files": {zipped(t, []byte("text"), false), 4},
		"packed too often":     {nested, 4},
		"a gzip cut short":     {packed[:len(packed)-20], 3},
		"a zip cut short":      {archive[:len(archive)/2], 3},
		"a flip in a gzip":     {snapshottest.Flip(packed, len(packed)/2), 3},
		"a flip in a zip":      {snapshottest.Flip(stored, len(stored)/2), 3},
		"zeros after the end":  {through(t, append(slices.Clone(snap), make([]byte, 80<<20)...), gzip.NewWriter), 3},
	} {
		file := writeFiles(t, map[string][]byte{"file": tc.content}) + "file"
		for _, command := range []string{"snapshot verify", "db info"} {
			code, out, errs := clitest.Kit(t, append(strings.Fields(command), file)...)
			if code != tc.code || (code == 4 && strings.Contains(out+errs, "damage")) {
				t.Errorf("%s, %s: exit code %d, want %d\n%s%s", name, command, code, tc.code, out, errs)
			}
		}
	}
}

func TestAnImportedSnapshotIsABackupOfItsCluster(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	client := etcdtest.Client(t, endpoint)
	etcdtest.Fill(t, client, "/old/", 3, 10)
	files, identity := foreignFiles(t, snapshottest.Take(t, client))
	dir, alone := writeFiles(t, files), t.TempDir()+"/"
	save := func() {
		etcdtest.Fill(t, client, "/new/", 1, 10)
		expectRun(t, 0, "snapshot", "save", dir, "--endpoints", endpoint, "--keep-last", "1")
	}
	save()
	save()
	own, foreign := listedNames(t, dir)
	if len(own) != 1 || len(foreign) != len(files) {
		t.Fatalf("pruning has left %d backups and %q", len(own), foreign)
	}

	for range 2 { // the file is newer than the backup, but its content is older
		expectRun(t, 0, "snapshot", "copy", dir+"stored.zip", dir)
	}
	if all, _ := listedNames(t, dir); len(all) != 2 || all[0].ClusterID != own[0].ClusterID || all[1].Name != own[0].Name {
		t.Errorf("got %+v, want the imported backup before %s", all, own[0].Name)
	}
	expectRun(t, 0, "snapshot", "verify", dir, "--all")

	sealed := dir + "prod-2026-01-01T00:00:00Z.snap.zst.age"
	if _, errs := expectRun(t, 2, "snapshot", "copy", sealed, alone, "--identity", identity); !strings.Contains(errs, "--encrypt-to") {
		t.Errorf("got %s", errs)
	}
	expectRun(t, 0, "snapshot", "copy", sealed, alone, "--identity", identity, "--encrypt-to", repository.RecipientsOf(must(os.ReadFile(identity))(t))[0])
	all, _ := listedNames(t, alone)
	if len(all) != 1 || all[0].ClusterID != own[0].ClusterID || !all[0].Encrypted() || all[0].CreatedAt.Unix() != 1767225600 {
		t.Errorf("got %+v, want an encrypted backup of cluster %s with the time in its name", all, own[0].ClusterID)
	}
	expectRun(t, 0, "snapshot", "verify", alone, "--identity", identity, "--level", "decoded")
}

func TestBackupsOfOtherToolsOpenInABucket(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	bucket, content := server.Bucket(t), zipped(t, snapshottest.Kubernetes(), false)
	must(server.Client(t).PutObject(t.Context(), bucket, "k3s/snap.zip", bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{}))(t)
	prefix, endpoint := "s3://"+bucket+"/k3s/", "--s3-endpoint="+server.URL
	if _, foreign := listedNames(t, prefix, endpoint); !slices.Equal(foreign, []string{"snap.zip"}) {
		t.Errorf("listed %q", foreign)
	}
	expectRun(t, 0, "snapshot", "verify", prefix+"snap.zip", endpoint)
	expectRun(t, 0, "kube", "get", "namespaces", "--from", prefix+"snap.zip", endpoint)
	expectRun(t, 0, "snapshot", "restore", prefix+"snap.zip", endpoint, "--data-dir", filepath.Join(t.TempDir(), "data"))
	expectRun(t, 0, "snapshot", "copy", prefix+"snap.zip", t.TempDir()+"/", endpoint)
}

func TestAgeCanWatchTheSnapshotsOfOtherTools(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	whole := zipped(t, snapshottest.Kubernetes(), false)
	dir := writeFiles(t, map[string][]byte{"old.zip": whole, "next.part": snapshottest.Kubernetes()[:1<<14]})
	yesterday := time.Now().Add(-30 * time.Hour)
	check(t, os.Chtimes(dir+"old.zip", yesterday, yesterday))
	want := func(code int, text string, flags ...string) {
		t.Helper()
		if out, errs := expectRun(t, code, append([]string{"snapshot", "age", dir}, flags...)...); !strings.Contains(out+errs, text) {
			t.Errorf("want %q, got %s%s", text, out, errs)
		}
	}
	want(3, "add --foreign")
	want(3, "old.zip, is ", "--foreign")
	want(0, `"newest":"old.zip"`, "--foreign", "--max=2d", "--verified-max=2d", "-o", "json")
	check(t, os.WriteFile(dir+"new.db", snapshottest.Kubernetes()[:1<<14], 0o600))
	want(3, "new.db, is not whole", "--foreign", "--max=2d")
	check(t, os.WriteFile(dir+"new.db", snapshottest.Kubernetes(), 0o600))
	want(0, "new.db", "--foreign")
}
