package snapshot_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// fill gives the cluster ten more keys.
func (g *generation) fill() {
	g.t.Helper()
	client := etcdtest.Client(g.t, g.Endpoints()...)
	for i := range 10 {
		if _, err := client.Put(g.t.Context(), "app/"+strconv.Itoa(i), "v"); err != nil {
			g.t.Fatal(err)
		}
	}
}

// saveAfterLoss is save for a cluster that has lost data.
func (g *generation) saveAfterLoss(mark string, flags ...string) (_ repository.Manifest, errs string) {
	g.t.Helper()
	g.run(0, "put", "mark", mark)
	_, errs = g.run(3, append([]string{"snapshot", "save", g.repo}, flags...)...)
	all, _ := listedNames(g.t, g.repo+output.ID(g.id)+"/")
	return all[len(all)-1], errs
}

// reinstall starts the cluster without its data, at the same address and with a new ID.
func (g *generation) reinstall() *generation {
	g.t.Helper()
	m := g.Members[0]
	m.Kill()
	if err := os.RemoveAll(m.DataDir); err != nil {
		g.t.Fatal(err)
	}
	m.AddFlags("--initial-cluster-token", output.ID(g.id))
	g.Start()
	resp, err := etcdtest.Client(g.t, g.Endpoints()...).Put(g.t.Context(), "first", "x")
	if err != nil {
		g.t.Fatal(err)
	}
	return &generation{Servers: g.Servers, t: g.t, repo: g.repo, id: resp.Header.ClusterId}
}

// restoreInPlace restores a backup with a bump, at the same address and under the same ID.
func (g *generation) restoreInPlace(from repository.Manifest) {
	g.t.Helper()
	m := g.Members[0]
	m.Kill()
	if err := os.RemoveAll(m.DataDir); err != nil {
		g.t.Fatal(err)
	}
	expectRun(g.t, 0, "snapshot", "restore", g.repo+from.Name, "--name", m.Name, "--initial-cluster", g.InitialCluster(), "--data-dir", m.DataDir,
		"--initial-cluster-token", filepath.Dir(m.DataDir), "--bump-revision", "1000", "--mark-compacted")
	g.Start()
}

// wantAlert checks that age fails, and that the backup in its advice has the mark "full". It returns the advice.
func (g *generation) wantAlert() (errs string) {
	g.t.Helper()
	_, errs = g.run(3, "snapshot", "age", g.repo)
	source := regexp.MustCompile(`snapshot restore (\S+) --dry-run`).FindStringSubmatch(errs)
	if source == nil {
		g.t.Fatalf("age advises no restore: %s", errs)
	}
	wantMarkIn(g.t, source[1], "full")
	if out, _ := expectRun(g.t, 0, "snapshot", "list", g.repo); !strings.Contains(out, "last before the cluster was emptied") {
		g.t.Errorf("list does not say why that backup stays:\n%s", out)
	}
	return errs
}

// wantNoAlert checks that age succeeds, and that list speaks of no loss.
func (g *generation) wantNoAlert() {
	g.t.Helper()
	g.run(0, "snapshot", "age", g.repo)
	if out, errs := expectRun(g.t, 0, "snapshot", "list", g.repo); strings.Contains(out+errs, "emptied") || strings.Contains(errs, "--dry-run") {
		g.t.Errorf("list reports a loss:\n%s%s", out, errs)
	}
}

// pruneAfterTheHold keeps only the last backup by a rule, and reports whether another one is still there.
func (g *generation) pruneAfterTheHold(other repository.Manifest) (stays bool) {
	g.t.Helper()
	folder := afterTheHold{Store: store.NewFolder(g.repo)}
	opts := retention.PruneOptions{Last: 1, Force: true, Now: folder.now, Runs: repository.Runs{Dir: g.t.TempDir()}}
	if _, err := retention.Prune(g.t.Context(), folder, opts); err != nil {
		g.t.Fatal(err)
	}
	all, _ := listedNames(g.t, g.repo)
	return slices.ContainsFunc(all, func(m repository.Manifest) bool { return m.Name == other.Name })
}

func TestTheAlertOutlastsARestoreOfTheEmptiedCluster(t *testing.T) {
	t.Parallel()
	old := startGeneration(t, t.TempDir()+"/")
	old.fill()
	full, _ := old.save("full")
	old.run(0, "del", "", "--from-key", "--yes", "--force")
	empty, _ := old.saveAfterLoss("empty")

	wrong := old.restore(empty, false)
	if _, errs := wrong.saveAfterLoss("still empty"); !strings.Contains(errs, "instead of 12") {
		t.Errorf("the first save does not warn: %s", errs)
	}
	wrong.wantAlert()
	if !wrong.pruneAfterTheHold(full) {
		t.Fatal("the last backup with the keys was pruned")
	}
	wrong.wantAlert()

	right := wrong.restore(full, false)
	right.save("back")
	right.wantNoAlert()
	if right.pruneAfterTheHold(full) {
		t.Error("the backup stays although the keys are back")
	}
}

func TestTheAlertOutlastsARestoreUnderTheSameID(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	full, _ := g.save("full")
	g.run(0, "del", "", "--from-key", "--yes", "--force")
	empty, _ := g.saveAfterLoss("empty")

	g.restoreInPlace(empty)
	restored, _ := g.saveAfterLoss("still empty", "--supersede", empty.Lineage)
	if !slices.Contains(restored.Apart, empty.Lineage) {
		t.Fatalf("the restore has begun no other history of the cluster: %+v", restored)
	}
	g.wantAlert()
	g.run(0, "snapshot", "prune", g.repo, "--lineage", empty.Lineage, "--keep-last", "1", "--yes")
	g.wantAlert()

	g.restoreInPlace(full)
	g.save("back", "--supersede", restored.Lineage)
	g.wantNoAlert()
}

func TestAClusterThatComesBackEmptyRaisesTheAlert(t *testing.T) {
	t.Parallel()
	old := startGeneration(t, t.TempDir()+"/")
	old.fill()
	full, _ := old.save("full")

	empty := old.reinstall()
	empty.saveAfterLoss("empty")
	empty.wantAlert()
	empty.saveAfterLoss("empty", "--continues", full.ClusterID)
	if !empty.pruneAfterTheHold(full) {
		t.Fatal("the last backup with the keys was pruned")
	}
	accept := regexp.MustCompile(`--supersede \w+`).FindString(empty.wantAlert())
	empty.save("accepted", strings.Fields(accept)...)
	empty.save("later")
	empty.wantNoAlert()
}

func TestASmallClusterAtAnotherAddressRaisesNoAlertUntilItContinuesTheLargeOne(t *testing.T) {
	t.Parallel()
	large := startGeneration(t, t.TempDir()+"/")
	large.fill()
	full, _ := large.save("full")
	small := startGeneration(t, large.repo)
	small.save("small")
	small.wantNoAlert()

	small.saveAfterLoss("small", "--continues", full.ClusterID)
	small.wantAlert()

	large.save("it still runs")
	small.wantNoAlert()
	small.save("small")
	small.wantNoAlert()
}

// Without a compaction, the deleted keys of a test fill the fingerprint for ever.
func TestKeysThatWereDeletedBeforeAreNotTheOldest(t *testing.T) {
	t.Parallel()
	for deleted, code := range map[string]int{"/queue/": 0, "/old": 3} {
		s, repo := clitest.NewSession(t), t.TempDir()+"/"
		for i := range 70 {
			s.Put("/test/"+strconv.Itoa(i), "v")
		}
		must(s.Client.Delete(t.Context(), "/test/", clientv3.WithPrefix()))(t)
		etcdtest.Fill(t, s.Client, "/old/", 400, 1)
		etcdtest.Fill(t, s.Client, "/new/", 100, 1)
		if code == 0 {
			etcdtest.Fill(t, s.Client, deleted, 2000, 1)
		}
		expectRun(t, 0, "snapshot", "save", repo, "--endpoints", s.Endpoint)
		must(s.Client.Delete(t.Context(), deleted, clientv3.WithPrefix()))(t)
		expectRun(t, code, "snapshot", "save", repo, "--endpoints", s.Endpoint)
		expectRun(t, code, "snapshot", "age", repo)
	}
}
