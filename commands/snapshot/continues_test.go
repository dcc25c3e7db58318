package snapshot_test

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/continuation"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// generation is one of the clusters that save to a repository.
type generation struct {
	*etcdtest.Servers
	t    *testing.T
	repo string
	id   uint64
}

func startGeneration(t *testing.T, repo string) *generation {
	t.Helper()
	g := &generation{Servers: etcdtest.StartServers(t, etcdtest.ServerOptions{}), t: t, repo: repo}
	resp, err := etcdtest.Client(t, g.Endpoints()...).Put(t.Context(), "first", "x")
	if err != nil {
		t.Fatal(err)
	}
	g.id = resp.Header.ClusterId
	return g
}

func (g *generation) run(code int, args ...string) (out, errs string) {
	g.t.Helper()
	return expectRun(g.t, code, append(args, "--endpoints", g.Endpoints()[0])...)
}

// save sets the key "mark", and returns the backup that has it.
func (g *generation) save(mark string, flags ...string) (_ repository.Manifest, errs string) {
	g.t.Helper()
	g.run(0, "put", "mark", mark)
	_, errs = g.run(0, append([]string{"snapshot", "save", g.repo}, flags...)...)
	all, _ := listedNames(g.t, g.repo+output.ID(g.id)+"/")
	return all[len(all)-1], errs
}

// logAfter sets the key "mark", and stores a change log without a new backup.
func (g *generation) logAfter(base repository.Manifest) (end time.Time) {
	g.t.Helper()
	g.run(0, "put", "mark", "archived")
	changes := snapshottest.Changes(g.t, snapshottest.Take(g.t, etcdtest.Client(g.t, g.Endpoints()...)), base.Revision)
	now := time.Now()
	snapshottest.Archive(g.t, store.NewFolder(g.repo), changelog.Origin{ClusterID: base.ClusterID, Lineage: base.Lineage}, changes, func(int64) time.Time { return now })
	return now
}

// restore starts a cluster from a backup. Unless that is a rehearsal, it replaces g.
func (g *generation) restore(from repository.Manifest, isRehearsal bool, flags ...string) *generation {
	g.t.Helper()
	next := &generation{Servers: etcdtest.NewServers(g.t, etcdtest.ServerOptions{}), t: g.t, repo: g.repo}
	m := next.Members[0]
	expectRun(g.t, 0, append([]string{
		"snapshot", "restore", g.repo + from.Name, "--name", m.Name, "--initial-cluster", next.InitialCluster(), "--data-dir", m.DataDir, "--initial-cluster-token", "new",
	}, flags...)...)
	urls, _ := types.NewURLsMap(next.InitialCluster())
	cluster, err := membership.NewClusterFromURLsMap(zap.NewNop(), "new", urls)
	if err != nil {
		g.t.Fatal(err)
	}
	next.id = uint64(cluster.ID())
	r := continuation.Restore{DataDir: m.DataDir, ClusterID: next.id, BackupTime: from.CreatedAt, Now: time.Now()}
	if !isRehearsal {
		g.Members[0].Kill()
		r.Replaced, r.ReplacedDB = g.id, filepath.Join(g.Members[0].DataDir, "member", "snap", "db")
	}
	if err := errors.Join(continuation.Record(g.t.Context(), r), continuation.Record(g.t.Context(), r)); err != nil { // as after an interruption
		g.t.Fatal(err)
	}
	next.Start()
	return next
}

func wantMarkIn(t *testing.T, source, want string) {
	t.Helper()
	if out, _ := expectRun(t, 0, "db", "get", source, "mark"); strings.TrimSpace(out) != want {
		t.Errorf("%s has %q, want %q", source, out, want)
	}
}

func TestTheJobsFollowARestoredClusterButNoRehearsal(t *testing.T) {
	t.Parallel()
	repo := t.TempDir() + "/"
	old := startGeneration(t, repo)
	source, _ := old.save("restored")
	old.save("lost")
	before := old.logAfter(source)
	expectRun(t, 0, "snapshot", "verify", repo)
	second := old.restore(source, false).restore(source, false, "--bump-revision", "1000", "--mark-compacted") // the first try saves nothing

	second.run(0, "snapshot", "archive", repo, "--once")
	wantMarkIn(t, repo, "restored")
	expectRun(t, 0, "snapshot", "age", repo, "--max", "1h", "--verified-max", "1h")
	later, errs := second.save("new", "--keep-last", "1")
	if strings.Contains(errs, "warning") {
		t.Errorf("the save warns: %s", errs)
	}
	for _, check := range [][]string{{"verify", "--latest", "--drill"}, {"show"}, {"age"}} {
		if out, _ := expectRun(t, 0, slices.Concat([]string{"snapshot"}, check, []string{repo, "-o", "json"})...); !strings.Contains(out, later.Name) {
			t.Errorf("%s does not use %s:\n%s", check, later.Name, out)
		}
	}
	wantMarkIn(t, repo+"latest", "new")
	wantMarkIn(t, repo+source.ClusterID+"/latest", "lost")
	wantMarkIn(t, repo+"@"+before.Format(time.RFC3339Nano), "archived")
	expectRun(t, 0, "db", "history", repo, "mark")
	for _, from := range []string{repo, repo + "latest"} {
		copied := t.TempDir() + "/"
		expectRun(t, 0, "snapshot", "copy", from, copied)
		wantMarkIn(t, copied, "new")
	}

	if m, _ := second.restore(later, true).save("rehearsal"); len(m.Continues) > 0 {
		t.Errorf("the rehearsal claims %+v", m.Continues)
	}
	expectRun(t, 4, "snapshot", "age", repo)
}

func TestAClaimIsVoidOnceTheOldClusterStoresSomething(t *testing.T) {
	t.Parallel()
	repo := t.TempDir() + "/"
	old, next := startGeneration(t, repo), startGeneration(t, repo)
	base, _ := old.save("old")
	oldID := output.ID(old.id)
	for _, wrong := range []string{"", "nonsense", "1", output.ID(next.id)} {
		next.run(2, "snapshot", "save", repo, "--continues", wrong)
	}
	next.run(2, "snapshot", "save", repo+"file.db", "--continues", oldID)
	for _, goOn := range []func(){
		func() { old.logAfter(base) },
		func() { old.save("old") },
		func() { awaitNextSecond(t); old.run(0, "snapshot", "save", repo, "--skip-unchanged") },
	} {
		next.save("claimed", "--continues", oldID, "--yes")
		next.save("new")
		wantMarkIn(t, repo+"latest", "new")
		goOn()
		if _, errs := next.save("void", "--continues", oldID); !strings.Contains(errs, "has no effect") {
			t.Errorf("the flag alone renews the claim: %s", errs)
		}
		if _, errs := expectRun(t, 4, "snapshot", "age", repo); !strings.Contains(errs, "--continues "+oldID+" --yes") {
			t.Errorf("age does not name the next step: %s", errs)
		}
	}

	back := []string{"--continues", output.ID(next.id)}
	if _, errs := expectRun(t, 4, "snapshot", "age", repo); !strings.Contains(errs, strings.Join(back, " ")) {
		t.Errorf("age does not name the step after a return to the old cluster: %s", errs)
	}
	old.save("back", back...)
	expectRun(t, 0, "snapshot", "age", repo)
	wantMarkIn(t, repo+"latest", "back")
}

// awaitNextSecond separates objects whose names have their time.
func awaitNextSecond(t *testing.T) {
	t.Helper()
	second := time.Now().Unix()
	etcdtest.Until(t, "the next second", func(context.Context) bool { return time.Now().Unix() > second })
}

func TestOnlyATrustedClaimCounts(t *testing.T) {
	t.Parallel()
	repo, keys := t.TempDir()+"/", t.TempDir()
	trust, sign := "--trust="+clitest.KeyFiles(t, keys, "ours"), "--sign-with="+filepath.Join(keys, "ours.key")
	old, next := startGeneration(t, repo), startGeneration(t, repo)
	old.save("old", sign)
	next.save("signed", sign)
	next.save("unsigned", "--continues", output.ID(old.id))
	expectRun(t, 4, "snapshot", "age", repo, trust)
	want, _ := next.save("signed", sign)
	out, _ := expectRun(t, 0, "snapshot", "age", repo, trust, "-o", "json")
	var age repository.Freshness
	if err := json.Unmarshal([]byte(out), &age); err != nil || age.Newest != want.Name {
		t.Errorf("want %s: %v\n%s", want.Name, err, out)
	}
}

// afterTheHold is a store whose clock is at the end of timeline.SecondTry. It can lock the objects of one backup.
type afterTheHold struct {
	store.Store
	locked string
}

func (afterTheHold) now() time.Time { return time.Now().Add(timeline.SecondTry) }

func (s afterTheHold) Now(context.Context) (time.Time, error) { return s.now(), nil }

func (s afterTheHold) Locked(_ context.Context, key string) (store.Lock, error) {
	return store.Lock{LegalHold: s.locked != "" && strings.Contains(key, s.locked)}, nil
}

func TestTheOldClusterStaysForASecondTryAndThenFollowsTheRules(t *testing.T) {
	t.Parallel()
	repo := t.TempDir() + "/"
	old := startGeneration(t, repo)
	oldest, _ := old.save("oldest")
	awaitNextSecond(t)
	source, _ := old.save("restored")
	middle, _ := old.save("middle")
	last, _ := old.save("last")
	old.logAfter(oldest)
	next, place := old.restore(source, false), repo+source.ClusterID+"/"
	wantOld := func(when string, want ...repository.Manifest) {
		t.Helper()
		got, _ := listedNames(t, repo, "--cluster-id", source.ClusterID)
		if !slices.EqualFunc(got, want, func(a, b repository.Manifest) bool { return a.Name == b.Name }) {
			plan, _ := expectRun(t, 0, "snapshot", "prune", repo, "--keep-last", "1", "--dry-run")
			t.Fatalf("%s: the old cluster has %d backups, want %d:\n%s", when, len(got), len(want), plan)
		}
	}
	awaitNextSecond(t) // by its name alone, a backup of the same second would seem older than those of the old cluster
	next.save("new", "--keep-last", "1")
	for _, target := range []string{repo, place} {
		expectRun(t, 0, "snapshot", "prune", target, "--keep-last", "1", "--force")
	}
	wantOld("during the hold", source, middle, last)
	expectRun(t, 0, "snapshot", "prune", repo, "--keep-last", "1", "--keep-log", "1ms")
	expectRun(t, 0, "snapshot", "restore", place+source.Name, "--to-revision", "end", "--data-dir", filepath.Join(t.TempDir(), "x"))
	wantMarkIn(t, place+"@end", "archived")
	var saved repository.Manifest
	awaitNextSecond(t)
	for range 6 { // more than a prune reads at first
		saved, _ = next.save("new")
	}

	folder := afterTheHold{Store: store.NewFolder(repo)}
	prune := func(policy retention.Policy, change func(*retention.PruneOptions)) {
		t.Helper()
		opts := retention.PruneOptions{Policy: policy, Cluster: saved.ClusterID, Saved: &saved, Continued: true, Force: true, Now: folder.now, Runs: repository.Runs{Dir: t.TempDir()}}
		if change != nil {
			change(&opts)
		}
		if _, err := retention.Prune(t.Context(), folder, opts); err != nil && opts.Force {
			t.Fatal(err)
		}
	}
	onlyNew := retention.Policy{Last: 7}
	prune(onlyNew, func(o *retention.PruneOptions) { o.Force = false }) // the clock seems wrong
	prune(onlyNew, func(o *retention.PruneOptions) { o.DryRun = true })
	prune(onlyNew, func(o *retention.PruneOptions) { o.Continued = false })
	prune(retention.Policy{MaxSize: 50}, nil)
	prune(retention.Policy{Within: 2 * timeline.SecondTry}, nil)
	wantOld("after prunes that must not delete", source, middle, last)
	prune(retention.Policy{Last: 9}, nil)
	wantOld("with room for two", middle, last)
	folder.locked = last.Name
	prune(onlyNew, nil)
	wantOld("with a lock", last)
	folder.locked = ""
	prune(retention.Policy{Last: 7, Log: 2 * timeline.SecondTry}, nil)
	wantMarkIn(t, place+"@end", "archived")
	prune(onlyNew, nil)
	if left, err := folder.List(t.Context(), source.ClusterID+"/"); err != nil || len(left) > 0 {
		t.Errorf("left of the old cluster: %v, %v", left, err)
	}
	wantMarkIn(t, repo, "new")
}
