package snapshot_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

// nightly is a cron line that saves to one file.
type nightly struct {
	*generation
	dir   string
	flags string
	do    func(code int, line, pattern string) string
}

func startNightly(t *testing.T, flags string) *nightly {
	t.Helper()
	n := &nightly{generation: startGeneration(t, ""), dir: t.TempDir(), flags: flags}
	n.do = lineChecker(t, n.dir, n.Endpoints()[0])
	return n
}

// save runs the line, and compares the files in the directory, without the name etcd.db at their beginning.
func (n *nightly) save(code int, pattern string, files ...string) {
	n.t.Helper()
	n.do(code, "snapshot save DIR/etcd.db "+n.flags, pattern)
	got := clitest.Entries(n.t, n.dir)
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], "etcd.db")
	}
	if !slices.Equal(got, append([]string{""}, files...)) {
		n.t.Fatalf("got the files %q, want etcd.db and %q", got, files)
	}
}

// restore replaces the cluster by one with another ID.
func (n *nightly) restore(file string, bump int) {
	n.t.Helper()
	m := n.Members[0]
	m.Kill()
	if err := os.RemoveAll(m.DataDir); err != nil {
		n.t.Fatal(err)
	}
	flags := []string{"--bump-revision", "none"}
	if bump > 0 {
		flags = []string{"--bump-revision", fmt.Sprint(bump), "--mark-compacted"}
	}
	expectRun(n.t, 0, append([]string{"snapshot", "restore", file, "--name", m.Name, "--initial-cluster", n.InitialCluster(), "--data-dir", m.DataDir}, flags...)...)
	n.Start()
}

func TestASaveAfterARestoreKeepsTheFileOnlyIfItHasMore(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"", "--compress zstd"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			n, older := startNightly(t, flags), filepath.Join(t.TempDir(), "older.db")
			n.create("/app/", 30, "v")
			n.do(0, "snapshot save "+older, "")
			n.create("/new/", 3, "v")
			n.save(0, "")
			for _, bump := range []int{0, 1000} {
				n.restore(n.dir+"/etcd.db", bump)
				for i := range 3 {
					n.create(fmt.Sprint("/after/", bump, i), 1, "v")
					n.save(0, "replaced the snapshot")
				}
			}

			var kept []string
			for _, bump := range []int{5000, 7000} {
				n.create("/only/", 1, fmt.Sprint("before ", bump))
				n.save(0, "", kept...)
				kept = append(kept, fmt.Sprint(".before-restore-", n.revision()))
				n.restore(older, bump)
				n.save(0, "the cluster was restored.*stays as .*"+kept[len(kept)-1], kept...)
				for range 2 {
					n.create("/later/", 1, "v")
					n.save(0, "replaced the snapshot", kept...)
				}
			}
			n.do(0, "db get DIR/etcd.db"+kept[0]+" /only/0", "before 5000")
			n.do(0, "db get DIR/etcd.db"+kept[1]+" /only/0", "before 7000")
		})
	}
}

func TestAKeptFileKeepsItsSignatureAndIsNeverReplaced(t *testing.T) {
	t.Parallel()
	keys := t.TempDir()
	trusted := clitest.KeyFiles(t, keys, "ours")
	n, older := startNightly(t, "--sign-with "+keys+"/ours.key"), keys+"/older.db"
	n.create("/app/", 30, "v")
	n.do(0, "snapshot save "+older, "")
	n.create("/new/", 1, "v")
	n.save(0, "", ".json", ".json.minisig")
	taken := fmt.Sprint(".before-restore-", n.revision())
	if err := os.WriteFile(n.dir+"/etcd.db"+taken, []byte("of another restore"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.restore(older, 1000)
	kept := taken + "-2"
	n.save(0, kept, taken, kept, kept+".json", kept+".json.minisig", ".json", ".json.minisig")
	for _, file := range []string{"etcd.db", "etcd.db" + kept} {
		n.do(0, "snapshot verify DIR/"+file+" --trust "+trusted, "matches the manifest")
	}
}

func TestTheLastSnapshotBeforeEachOfTwoAccidentsStays(t *testing.T) {
	t.Parallel()
	n := startNightly(t, "")
	n.create("/app/", 40, "v")
	if code, _, errs := clitest.Run(t, "etcdctl", "--endpoints", n.Endpoints()[0], "snapshot", "save", n.dir+"/etcd.db"); code != 0 {
		t.Fatal(errs)
	}
	n.remove("/app/")
	n.save(3, "etcd.db was not replaced", ".emptied")
	n.create("/second/", 40, "v")
	n.save(3, "etcd.db was not replaced", ".emptied")
	n.remove("/second/")
	for range 2 {
		n.save(3, `^Saved .*emptied2\n.*emptied was not replaced either.*without a check`, ".emptied", ".emptied2")
	}
	n.do(0, "db get DIR/etcd.db /app/39", "v")
	n.do(0, "db get DIR/etcd.db.emptied /second/39", "v")
}

func TestAFileStaysIfOtherKeysHaveReplacedItsOwn(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ old, passing, later int }{{50, 150, 30}, {50, 10, 200}, {4, 2, 0}} {
		n := startNightly(t, "")
		n.create("/app/", tc.old, "v")
		n.save(0, "")
		n.create("/more/", tc.passing, "v")
		n.save(0, "replaced the snapshot")
		n.remove("/more/")
		n.save(0, "replaced the snapshot")

		n.run(0, "del", "", "--prefix", "--yes")
		n.create("/new/", tc.later, "v")
		n.save(0, "old keys .* have vanished.*before-deletion", ".before-deletion")
		n.run(0, "compaction", "--physical", fmt.Sprint(n.revision()))
		n.save(0, "replaced the snapshot", ".before-deletion")
		n.do(0, "db get DIR/etcd.db.before-deletion /app/3", "v")
	}
}

func TestOnlyTheManifestOfAFileIsDeletedOrRead(t *testing.T) {
	t.Parallel()
	n := startNightly(t, "--label a=b")
	n.save(0, "", ".json")
	n.flags = ""
	n.save(0, "replaced the snapshot")
	for _, own := range []string{"", `{"schema": 2, "revision": 7}`, "revision: 7"} {
		if err := os.WriteFile(n.dir+"/etcd.db.json", []byte(own), 0o600); err != nil {
			t.Fatal(err)
		}
		n.save(0, "", ".json")
		n.do(0, "snapshot verify DIR/etcd.db", "")
		n.do(0, "snapshot restore DIR/etcd.db --data-dir "+t.TempDir()+"/new", "")
		n.do(5, "snapshot save DIR/etcd.db --label a=b", "etcd.db.json: it is not the manifest")
		if got := string(must(os.ReadFile(n.dir + "/etcd.db.json"))(t)); got != own {
			t.Errorf("the script's file has %q, want %q", got, own)
		}
	}
}
