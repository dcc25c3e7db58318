package snapshot_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// startKubernetes starts a cluster with some objects of Kubernetes.
func startKubernetes(t *testing.T, repo string) *generation {
	t.Helper()
	g := startGeneration(t, repo)
	g.run(0, "put", "/registry/namespaces/shop", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}`)
	g.run(0, "put", "/registry/configmaps/shop/app", clitest.ConfigMap)
	return g
}

// revision returns the revision that a client sees.
func (g *generation) revision() int64 {
	g.t.Helper()
	resp, err := etcdtest.Client(g.t, g.Endpoints()...).Get(g.t.Context(), "mark")
	if err != nil {
		g.t.Fatal(err)
	}
	return resp.Header.Revision
}

// restoreOffline restores a member that is never started.
func restoreOffline(t *testing.T, args ...string) (revision int64, token, errs string) {
	t.Helper()
	out, errs := expectRun(t, 0, slices.Concat([]string{"snapshot", "restore", "-o", "json", "--data-dir", t.TempDir()}, args)...)
	var restored struct {
		Revision int64
		Token    string
	}
	if err := json.Unmarshal([]byte(out), &restored); err != nil {
		t.Fatal(err)
	}
	return restored.Revision, restored.Token, errs
}

func TestASecondRestorePassesTheRevisionsOfTheFirst(t *testing.T) {
	t.Parallel()
	const members = "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380"
	repo := t.TempDir() + "/"
	original := startKubernetes(t, repo)
	early, _ := original.save("early")
	late, _ := original.save("late")
	_, firstToken, errs := restoreOffline(t, repo+early.Name)
	if errs != "" {
		t.Errorf("the first restore says: %s", errs)
	}
	firstTry := original.restore(late, false)
	between, _ := firstTry.save("first try")
	seen := firstTry.revision()

	revision, token, errs := restoreOffline(t, repo+early.Name, members, "--name=a")
	if revision <= seen || token == firstToken || strings.Contains(errs, "warning") {
		t.Errorf("revision %d after %d, token %s after %s:\n%s", revision, seen, token, firstToken, errs)
	}
	firstTry.save("the repository grows between two members")
	if otherRevision, otherToken, _ := restoreOffline(t, repo+early.Name, members, "--name=b"); otherRevision != revision || otherToken != token {
		t.Errorf("the second member has revision %d and token %s, the first one %d and %s", otherRevision, otherToken, revision, token)
	}
	for _, other := range [][]string{{"--dry-run", "--data-dir=new"}, {"--dry-run", "--data-dir=new", "--to-revision=4"}} {
		if plan, _ := expectRun(t, 0, append([]string{"snapshot", "restore", repo + late.Name}, other...)...); !strings.Contains(plan, "--bump-revision 2000000000") {
			t.Errorf("%q does not fix the bump:\n%s", other, plan)
		}
	}
	if out, _ := expectRun(t, 0, "snapshot", "restore", repo+early.Name, "--files-to", t.TempDir()); !strings.Contains(out, "revision  2000000005") {
		t.Errorf("the plain snapshot has another revision:\n%s", out)
	}

	for _, flags := range [][]string{{"--bump-revision=none"}, {"--bump-revision=1000000000", "--mark-compacted"}, {"--initial-cluster-token", firstToken}} {
		if revision, _, errs := restoreOffline(t, append(flags, repo+early.Name)...); revision > seen || !strings.Contains(errs, "is not enough") {
			t.Errorf("%q: revision %d, want the operator's bump and a warning:\n%s", flags, revision, errs)
		}
	}

	ownToken := []string{repo + early.Name, members, "--name=a", "--initial-cluster-token=ours"}
	_, errs = expectRun(t, 5, append([]string{"snapshot", "restore", "--data-dir", t.TempDir()}, ownToken...)...)
	advised := strings.Fields(regexp.MustCompile(`--bump-revision \d+ --mark-compacted`).FindString(errs))
	if revision, _, errs := restoreOffline(t, append(ownToken, advised...)...); revision <= seen || strings.Contains(errs, "warning") {
		t.Errorf("the advice gives revision %d after %d:\n%s", revision, seen, errs)
	}

	secondTry := firstTry.restore(early, false)
	secondTry.save("second try")
	if revision, _, _ := restoreOffline(t, repo+between.Name); revision < secondTry.revision()+1e8 {
		t.Errorf("a return to the first try has revision %d, too near to %d", revision, secondTry.revision())
	}
}

func TestASecondRestorePassesAFirstOneWithoutABump(t *testing.T) {
	t.Parallel()
	original := startGeneration(t, t.TempDir()+"/")
	source, _ := original.save("source")
	firstTry := original.restore(source, false, "--bump-revision", "none")
	firstTry.save("first try")
	if revision, _, errs := restoreOffline(t, original.repo+source.Name); revision <= firstTry.revision() || strings.Contains(errs, "warning") {
		t.Errorf("revision %d after %d:\n%s", revision, firstTry.revision(), errs)
	}
}

func TestARestoredClusterWithoutAClaimIsNoticedAndCanBeDeleted(t *testing.T) {
	t.Parallel()
	repo := t.TempDir() + "/"
	production := startKubernetes(t, repo)
	source, _ := production.save("production")
	rehearsal := production.restore(source, true)
	base, _ := rehearsal.save("rehearsal")
	awaitNextSecond(t)
	rehearsal.run(0, "snapshot", "save", repo, "--skip-unchanged")
	rehearsal.logAfter(base)
	if revision, _, errs := restoreOffline(t, repo+source.Name); revision <= rehearsal.revision() || !strings.Contains(errs, "cluster "+base.ClusterID) {
		t.Errorf("revision %d, want one above that cluster, and a note:\n%s", revision, errs)
	}

	_, errs := expectRun(t, 4, "snapshot", "age", repo)
	advised := clitest.ShellWords(strings.Replace(regexp.MustCompile(`snapshot delete .*`).FindString(errs), "CLUSTERID", base.ClusterID, 1))
	stored := clitest.Entries(t, repo+base.ClusterID)
	expectRun(t, 2, "snapshot", "delete", repo, "--all", "--force", "--yes")
	expectRun(t, 2, "snapshot", "delete", repo+base.ClusterID+"/", "--force", "--yes")
	expectRun(t, 2, "snapshot", "delete", repo+base.ClusterID+"/", base.Name, "--all", "--force", "--yes")
	expectRun(t, 5, "snapshot", "delete", repo+base.ClusterID+"/", "--all", "--yes")
	expectRun(t, 5, advised...) // not confirmed
	expectRun(t, 0, append(advised, "--dry-run")...)
	if now := clitest.Entries(t, repo+base.ClusterID); !slices.Equal(now, stored) {
		t.Fatalf("a refused deletion has left %q of %q", now, stored)
	}
	if out, _ := expectRun(t, 0, append(advised, "--yes")...); !strings.Contains(out, "change log") {
		t.Errorf("the result does not name the change log:\n%s", out)
	}
	if left := filesBelow(t, repo+base.ClusterID); len(left) > 0 {
		t.Errorf("left of the rehearsal: %q", left)
	}
	expectRun(t, 0, "snapshot", "age", repo)
	wantMarkIn(t, repo+"latest", "production")
}

// filesBelow returns the files in a tree, which need not exist.
func filesBelow(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	})
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return files
}

func TestTheErrorOfTwoClustersNamesTheCommandThatEndsIt(t *testing.T) {
	t.Parallel()
	for name, split := range map[string]func(old *generation, from repository.Manifest) (kept, stray *generation){
		"two restores": func(old *generation, from repository.Manifest) (kept, stray *generation) {
			kept, stray = old.restore(from, true), old.restore(from, true)
			old.Members[0].Kill()
			kept.save("kept", "--continues", from.ClusterID)
			stray.save("stray", "--continues", from.ClusterID)
			return kept, stray
		},
		"a restore beside the running cluster": func(old *generation, from repository.Manifest) (kept, stray *generation) {
			stray = old.restore(from, true)
			stray.save("stray", "--continues", from.ClusterID)
			return old, stray
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repo := t.TempDir() + "/"
			old := startGeneration(t, repo)
			from, _ := old.save("old")
			kept, stray := split(old, from)
			stray.save("stray")
			kept.save("kept")

			advice := regexp.MustCompile(`if that is ` + output.ID(kept.id) + `:\n\s*etcdkit (.*)`)
			_, ofAge := expectRun(t, 4, "snapshot", "age", repo)
			_, ofLatest := expectRun(t, 1, "snapshot", "restore", repo+"latest", "--data-dir", t.TempDir())
			found := advice.FindStringSubmatch(ofAge)
			if found == nil || !strings.Contains(ofLatest, found[1]) {
				t.Fatalf("the errors do not name the same command:\n%s\n%s", ofAge, ofLatest)
			}
			stray.run(2, clitest.ShellWords(found[1])...) // the wrong cluster cannot take over by mistake
			kept.run(0, clitest.ShellWords(found[1])...)
			expectRun(t, 0, "snapshot", "age", repo)
			wantMarkIn(t, repo+"latest", "kept")
		})
	}
}
