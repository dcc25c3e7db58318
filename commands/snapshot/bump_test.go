package snapshot_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// saveAndStop saves a file, and stops the member after more writes. It returns the command that restores the file in place, and
// the revision that a client has seen.
func (g *generation) saveAndStop() (restore []string, seen int64) {
	g.t.Helper()
	file, m := g.t.TempDir()+"/s.db", g.Members[0]
	g.run(0, "snapshot", "save", file)
	g.fill()
	seen = g.revision()
	m.Stop()
	return []string{"snapshot", "restore", file, "--name", m.Name, "--initial-cluster", g.InitialCluster(), "--data-dir", m.DataDir, "--move-aside"}, seen
}

// wantWatchToEnd starts the cluster, and checks that a client that resumes its watch after a revision has to list again.
func (g *generation) wantWatchToEnd(seen int64) {
	g.t.Helper()
	g.Start()
	if now := g.revision(); now <= seen {
		g.t.Fatalf("the revision went back from %d to %d", seen, now)
	}
	resp := <-etcdtest.Client(g.t, g.Endpoints()...).Watch(g.t.Context(), "app/", clientv3.WithPrefix(), clientv3.WithRev(seen+1))
	if !errors.Is(resp.Err(), rpctypes.ErrCompacted) {
		g.t.Errorf("the old watch has got %v", resp.Err())
	}
}

func TestARestoreEndsTheWatchesOfAnyData(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, "")
	restore, seen := g.saveAndStop()
	expectRun(t, 0, restore...)
	g.wantWatchToEnd(seen)
}

func TestASecondRestoreDoesNotGoBehindTheDataThatItSetsAside(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, "")
	restore, _ := g.saveAndStop()
	with := func(flags ...string) []string { return slices.Concat(restore, flags) }
	expectRun(t, 0, restore...)
	g.Start()
	g.fill()
	seen := g.revision()
	g.Members[0].Stop()

	if plan, _ := expectRun(t, 0, with("--dry-run")...); !strings.Contains(plan, "--bump-revision 2000000000") {
		t.Errorf("the plan does not raise the bump:\n%s", plan)
	}
	expectRun(t, 5, with("--bump-revision=1000000000", "--mark-compacted", "--dry-run")...)
	expectRun(t, 5, with("--bump-revision=1000000000", "--mark-compacted")...)
	expectRun(t, 0, with("--bump-revision=none")...)
	// What was set aside earlier still counts, and the other member may lack it.
	_, errs := expectRun(t, 5, with("--yes", "--initial-cluster", g.InitialCluster()+",other=http://127.0.0.1:1")...)
	expectRun(t, 0, append(printedRestores(errs)[0], "--initial-cluster", g.InitialCluster())...)
	g.wantWatchToEnd(seen)
}

func TestTheSameRestoreOfASingleMemberWorksEachNight(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, "")
	restore, seen := g.saveAndStop()
	for night := range 3 {
		if _, errs := expectRun(t, 0, restore...); strings.Contains(errs, "the old data has reached") != (night > 0) {
			t.Errorf("night %d says: %s", night, errs)
		}
		g.wantWatchToEnd(seen)
		g.fill()
		seen = g.revision()
		g.Members[0].Stop()
	}
}

func TestTheDatabaseOfADataDirectoryLeadsToThatDirectory(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, "")
	g.run(0, "put", "mark", "acknowledged")
	g.Members[0].Kill()
	dir := t.TempDir()
	_, errs := expectRun(t, 1, "snapshot", "restore", dbfile.PathIn(g.Members[0].DataDir), "--data-dir", dir)
	if strings.Contains(errs, "--skip-hash-check") {
		t.Fatalf("the advice drops the WAL: %s", errs)
	}
	expectRun(t, 0, printedRestores(errs)[0]...)
	wantMarkIn(t, dir, "acknowledged")
}
