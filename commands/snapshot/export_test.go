package snapshot_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// encryptedRepository returns a repository with one encrypted backup of a snapshot, and the file with its key.
func encryptedRepository(t *testing.T, snapshot []byte) (repo, key string) {
	t.Helper()
	dir := t.TempDir()
	repo, key = dir+"/repo/", dir+"/key"
	recipient, err := repository.CreateIdentity(key, repository.Classic)
	if err == nil {
		err = os.WriteFile(dir+"/first.db", snapshot, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	expectRun(t, 0, "snapshot", "copy", dir+"/first.db", repo, "--encrypt-to", recipient)
	return repo, key
}

func TestACopyToAFileIsAPlainSnapshot(t *testing.T) {
	t.Parallel()
	snapshot := snapshottest.Kubernetes()
	repo, key := encryptedRepository(t, snapshot)
	backups, _ := listedNames(t, repo)
	stored := repo + backups[0].ClusterID + "/" + backups[0].Data
	var file string
	for _, from := range [][]string{{repo + "latest"}, {repo, "latest"}, {repo, repository.ShortID(backups[0].Name)}, {stored}} {
		file = filepath.Join(t.TempDir(), "etcd.db")
		out, _ := expectRun(t, 0, slices.Concat([]string{"snapshot", "copy", "--identity", key, from[0], file}, from[1:])...)
		if got, err := os.ReadFile(file); !bytes.Equal(got, snapshot) || !strings.Contains(out, "NOT encrypted") {
			t.Fatalf("%q: %d of %d bytes, %v:\n%s", from, len(got), len(snapshot), err, out)
		}
		if names := clitest.Entries(t, filepath.Dir(file)); len(names) != 1 {
			t.Errorf("%q: the directory has %q", from, names)
		}
	}
	if info, _ := os.Stat(file); info.Mode() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the file has the mode %v", info.Mode())
	}
	upstream := exec.CommandContext(t.Context(), reference.Path(t, reference.Etcdutl), "snapshot", "restore", file, "--data-dir", t.TempDir())
	if out, err := upstream.CombinedOutput(); err != nil {
		t.Errorf("etcdutl: %v\n%s", err, out)
	}
}

func TestACopyToAFileThatFailsLeavesNothing(t *testing.T) {
	t.Parallel()
	repo, key := encryptedRepository(t, snapshottest.Kubernetes())
	dir := t.TempDir()
	file := dir + "/etcd.db"
	expectRun(t, 2, "snapshot", "copy", repo, file, "--identity", key)
	expectRun(t, 2, "snapshot", "copy", repo+"latest", file, "latest", "--identity", key)
	expectRun(t, 1, "snapshot", "copy", repo+"latest", file)
	expectRun(t, 1, "snapshot", "copy", repo+"latest", dir+"/missing/etcd.db", "--identity", key)
	for _, unwritten := range []string{file + ".gz", dir + "/etcd.snap", "-"} {
		expectRun(t, 2, "snapshot", "copy", repo+"latest", unwritten)
	}
	before, _ := os.ReadFile(key)
	if err := os.Link(key, key+".db"); err != nil {
		t.Fatal(err)
	}
	expectRun(t, 1, "snapshot", "copy", repo+"latest", key+".db", "--identity", key)
	if after, _ := os.ReadFile(key + ".db"); !bytes.Equal(after, before) {
		t.Error("the copy has replaced a file")
	}

	backups, _ := listedNames(t, repo)
	stored := repo + backups[0].ClusterID + "/" + backups[0].Data
	data, _ := os.ReadFile(stored)
	if err := os.WriteFile(stored, snapshottest.Flip(data, len(data)-20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, errs := expectRun(t, 1, "snapshot", "copy", repo+"latest", file, "--identity", key); !strings.Contains(errs, "snapshot list "+repo+"\n") {
		t.Errorf("the error of a damaged backup has no next step: %s", errs)
	}
	if names := clitest.Entries(t, dir); len(names) > 0 {
		t.Errorf("the failed copies have left %q", names)
	}
}

// Only a new NAME.db gets decrypted data. Released programs have made a repository of these names.
func TestEveryOtherTargetOfACopyIsARepository(t *testing.T) {
	t.Parallel()
	repo, _ := encryptedRepository(t, snapshottest.Kubernetes())
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/existing.db", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"offsite", "vault.example.com", "slash.db/", "existing.db"} {
		expectRun(t, 0, "snapshot", "copy", repo+"latest", dir+"/"+name)
		if backups, _ := listedNames(t, dir+"/"+name); len(backups) != 1 || !backups[0].Encrypted() {
			t.Errorf("%s has %d backups, want an encrypted one", name, len(backups))
		}
	}
}

func TestADrillAsksEtcdutl(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	repo, key := encryptedRepository(t, snapshottest.Kubernetes())
	for _, source := range []string{repo + "latest", filepath.Dir(key) + "/first.db"} { // a temporary copy, and a file in place
		if out, _ := expectRun(t, 0, "snapshot", "verify", source, "--drill", "--identity", key); !strings.Contains(out, "ok       etcdutl") {
			t.Errorf("the drill has no second opinion:\n%s", out)
		}
	}
}
