//go:build full

package snapshot_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/baddisk"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// diskCase is a command that must fail because of a disk.
type diskCase struct {
	code int
	path string // in the error
	args []string
}

// commandsOnABadDisk returns commands that need files on a disk. The disk of part fails behind the first pages of part.
func commandsOnABadDisk(disk, good, part string) []diskCase {
	bad := func(name string) string { return disk + "/" + name }
	lost, beside := filepath.Join(good, "lost"), filepath.Join(good, "beside")
	return []diskCase{
		{1, bad("new"), []string{"snapshot", "restore", filepath.Join(good, "snap.db"), "--data-dir", bad("new")}},
		{1, bad("snap.db"), []string{"snapshot", "restore", bad("snap.db"), "--data-dir", filepath.Join(good, "m1")}},
		{1, bad("member"), []string{"snapshot", "restore", bad("member"), "--data-dir", filepath.Join(good, "m2")}},
		{1, bad("repo"), []string{"snapshot", "restore", bad("repo") + "/", "--data-dir", filepath.Join(good, "m3")}},
		{1, disk, []string{"snapshot", "save", bad("new.db")}},
		{1, bad("repo"), []string{"snapshot", "save", bad("repo") + "/"}},
		{1, bad("repo"), []string{"snapshot", "copy", bad("repo") + "/", filepath.Join(good, "copy") + "/"}},
		{1, bad("repo"), []string{"snapshot", "list", bad("repo") + "/"}},
		{1, bad("repo"), []string{"snapshot", "show", bad("repo") + "/"}},
		{1, bad("repo"), []string{"snapshot", "prune", bad("repo") + "/", "--keep-last", "1", "--yes"}},
		{4, bad("repo"), []string{"snapshot", "age", bad("repo") + "/"}},
		{4, bad("repo"), []string{"snapshot", "verify", bad("repo") + "/"}},
		{4, bad("repo"), []string{"snapshot", "check-store", bad("repo") + "/"}},
		{4, bad("snap.db"), []string{"snapshot", "verify", bad("snap.db")}},
		{4, bad("snap.db"), []string{"snapshot", "status", bad("snap.db")}},
		{4, bad("snap.db"), []string{"hashkv", bad("snap.db")}},
		{4, bad("snap.db"), []string{"db", "info", bad("snap.db")}},
		{4, bad("snap.db"), []string{"db", "keys", bad("snap.db")}},
		{4, bad("snap.db"), []string{"db", "du", bad("snap.db")}},
		{4, bad("member"), []string{"db", "rank", bad("member"), lost}},
		{1, part, []string{"snapshot", "restore", part, "--data-dir", filepath.Join(good, "m4")}},
		{4, part, []string{"snapshot", "verify", part}},
		{4, part, []string{"snapshot", "status", part}},
		{4, part, []string{"hashkv", part}},
		{4, part, []string{"db", "info", part}},
		{4, part, []string{"db", "keys", part}},
		{4, part, []string{"db", "du", part}},
		{4, part, []string{"secrets", "scan", part}},
		{4, bad("member"), []string{"db", "info", bad("member")}},
		{4, bad("snap.db"), []string{"secrets", "scan", bad("snap.db")}},
		{4, bad("member"), []string{"secrets", "scan", bad("member")}},
		{4, bad("repo"), []string{"secrets", "scan", bad("repo") + "/"}},
		{4, "notes", []string{"secrets", "scan", beside}},
		{1, bad("member"), []string{"defrag", "--data-dir", bad("member")}},
		{1, bad("member"), []string{"migrate", "--data-dir", bad("member"), "--target-version", "3.6"}},
		{4, disk, []string{"disk", "check", disk, "--size", "276000", "--rounds", "1", "--skip-bandwidth"}},
		{2, bad("config.yaml"), []string{"--config", bad("config.yaml"), "version"}},
	}
}

// A disk that answers EIO is unreadable: its files are not damaged, and not
// absent. The error names what could not be read or written.
func TestADiskThatFailsIsNamed(t *testing.T) {
	disk, half, good := baddisk.New(t, 1024), baddisk.New(t, 64), t.TempDir()
	part := filepath.Join(half.Dir, "part.db")
	bad := func(name string) string { return disk.Dir + "/" + name }
	c := etcdtest.Start(t, embedded.Options{})
	s := &clitest.Session{T: t, Endpoint: c.Endpoints()[0], Client: etcdtest.Client(t, c.Endpoints()...)}
	s.Put("/registry/secrets/a/b", "k8s:enc:secretbox:v1:key1:"+strings.Repeat("x", 64))
	s.Put("/registry/namespaces/a", "k8s\x00\n\x0f\n\x02v1\x12\x09Namespace")
	for _, target := range []string{bad("snap.db"), bad("repo") + "/", bad("repo") + "/", filepath.Join(good, "snap.db"), part} {
		if got := s.Run("snapshot", "save", target); got.Code != 0 {
			t.Fatal(got)
		}
	}
	if err := os.CopyFS(bad("member"), os.DirFS(c.Members[0].DataDir())); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(bad("config.yaml"), []byte("contexts: {a: {endpoints: [a:1]}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(bad("notes"), []byte(strings.Repeat("notes\n", 2000)), 0o600); err != nil {
		t.Fatal(err)
	}
	program := clitest.Installed(t, good)
	disk.Fail(t)
	half.FailBehind(t, 2*4096) // the database after its meta pages
	lost := filepath.Join(good, "lost")
	if err := os.CopyFS(lost, os.DirFS(c.Members[0].DataDir())); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(lost, "member", "wal")); err != nil {
		t.Fatal(err)
	}
	beside := filepath.Join(good, "beside") // a healthy member with a file that cannot be read
	if err := errors.Join(os.CopyFS(beside, os.DirFS(c.Members[0].DataDir())), os.Symlink(bad("notes"), filepath.Join(beside, "notes"))); err != nil {
		t.Fatal(err)
	}
	for _, tc := range commandsOnABadDisk(disk.Dir, good, part) {
		t.Run(strings.Join(tc.args[:2], " ")+" "+filepath.Base(tc.path), func(t *testing.T) {
			cmd := exec.CommandContext(clitest.Bounded(t), program, tc.args...)
			cmd.Env = []string{"HOME=" + good, "ETCDKIT_ENDPOINTS=" + s.Endpoint, "ETCDKIT_COMMAND_TIMEOUT=" + clitest.Patience}
			out, _ := cmd.CombinedOutput()
			text := string(out)
			if code := cmd.ProcessState.ExitCode(); code != tc.code || !strings.Contains(text, tc.path) || !strings.Contains(text, "input/output error") {
				t.Errorf("exit code %d, want %d with %s and the cause:\n%s", code, tc.code, tc.path, text)
			}
			for _, lie := range []string{"damaged", "BAD", "corrupt", "not a database", "no such", "no backup", "no Kubernetes", "goroutine"} {
				if strings.Contains(text, lie) {
					t.Errorf("%q in\n%s", lie, text)
				}
			}
		})
	}
	for _, left := range []string{bad("new/member"), bad("new.db"), bad("new.db.json"), filepath.Join(good, "m1"), filepath.Join(good, "m2"), filepath.Join(good, "m3"), filepath.Join(good, "m4")} {
		if _, err := os.Lstat(left); !os.IsNotExist(err) {
			t.Errorf("%s: %v, want nothing left there", left, err)
		}
	}
}
