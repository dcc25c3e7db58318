package everycommand_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/smalldisk"
)

// The disk is full for all users but root, as whom etcd and the commands run.
func TestOnlyBackupsStayOutOfTheBlocksOfRoot(t *testing.T) {
	t.Parallel()
	dir := smalldisk.OnlyForRoot(t, 0)
	member := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--data-dir", filepath.Join(dir, "etcd"), "--wal-dir", filepath.Join(t.TempDir(), "wal")}}).Members[0]
	b := &besideEtcd{Disk: smalldisk.New(t), t: t, endpoint: member.Endpoint, work: dir, safe: t.TempDir()}
	if _, err := etcdtest.Client(t, member.Endpoint).Put(t.Context(), "k", strings.Repeat("x", 1<<20)); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{
		{"etcdkit", "snapshot save SAFE/plain.db"},
		{"etcdkit", "snapshot verify SAFE/plain.db --level restored"},
		{"etcdkit", "snapshot restore SAFE/plain.db --data-dir restored"},
		{"etcdkit", "defrag --data-dir restored"},
		{"etcdutl", "defrag --data-dir restored"},
		{"etcdkit", "defrag-all --all --data-dir " + member.Name + "=etcd"},
		{"etcdkit", "snapshot save ignoring.db --ignore-space"},
		{"etcdctl", "snapshot save upstream.db"},
	} {
		if code, out := b.run(c[0], c[1]); code != 0 || strings.Contains(out, "must stay free") {
			t.Errorf("%s: exit code %d, want 0 and no warning\n%s", c, code, out)
		}
	}
	for _, line := range []string{"snapshot save file.db", "snapshot save repo/ --compress zstd", "snapshot copy SAFE/plain.db repo/"} {
		if code, out := b.run("etcdkit", line); code != 1 || !strings.Contains(out, "reserved for root") || !strings.Contains(out, "--ignore-space") {
			t.Errorf("%s: exit code %d, want a failure for the blocks of root\n%s", line, code, out)
		}
	}
}

// The copy is too large for the disk, but only the write can prove that.
func TestThereIsNoEstimateOfRoomUnderUpstreamsNames(t *testing.T) {
	t.Parallel()
	disk, member := smalldisk.New(t), etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	b := &besideEtcd{Disk: disk, t: t, endpoint: member.Endpoint, work: disk.Dir, safe: t.TempDir()}
	if _, err := etcdtest.Client(t, member.Endpoint).Put(t.Context(), "k", strings.Repeat("x", 1<<20)); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"snapshot save SAFE/plain.db", "snapshot restore SAFE/plain.db --data-dir stopped"} {
		if code, out := b.run("etcdkit", line); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
	}
	disk.Leave(500_000)
	database := filepath.Join(disk.Dir, "stopped", "member", "snap", "db")
	before, _ := os.Stat(database) // if it is missing, the commands fail
	files := b.largeFiles()
	for program, want := range map[string]string{"etcdkit": "MiB are needed", "etcdutl": "no space left on device"} {
		for _, line := range []string{"defrag --data-dir stopped", "snapshot restore SAFE/plain.db --data-dir new"} {
			if code, out := b.run(program, line); code != 1 || !strings.Contains(out, want) {
				t.Errorf("%s %s: exit code %d, want 1 and %q\n%s", program, line, code, want, out)
			}
		}
	}
	if after, err := os.Stat(database); err != nil || !os.SameFile(before, after) || !slices.Equal(b.largeFiles(), files) {
		t.Errorf("%v; the database has been replaced, or files are left: %q", err, b.largeFiles())
	}
}
