package snapshot_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// create writes each key in a revision of its own. Below /registry/, they are Kubernetes objects whose UIDs depend on a batch.
func (g *generation) create(prefix string, count int, batch string, opts ...clientv3.OpOption) {
	g.t.Helper()
	client := etcdtest.Client(g.t, g.Endpoints()...)
	for i := range count {
		key, value := fmt.Sprint(prefix, i), batch
		if strings.HasPrefix(key, "/registry/") {
			id := fmt.Sprintf("%x", sha256.Sum256([]byte(key+batch)))
			value = fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"uid":"%s-%s-4%s-8%s-%s"}}`, id[:8], id[8:12], id[12:15], id[15:18], id[18:30])
		}
		must(client.Put(g.t.Context(), key, value, opts...))(g.t)
	}
}

func (g *generation) remove(prefix string) {
	g.t.Helper()
	g.run(0, "del", prefix, "--prefix", "--yes", "--force")
}

// startWith starts the stopped member with another data directory, or empty for "".
func (g *generation) startWith(from string) {
	g.t.Helper()
	m := g.Members[0]
	err := os.RemoveAll(m.DataDir)
	if err == nil && from != "" {
		err = os.Rename(from, m.DataDir)
	}
	if err != nil {
		g.t.Fatal(err)
	}
	g.Start()
}

// wantLoss saves, and checks that all commands name one backup. It returns the flag that accepts the loss.
func (g *generation) wantLoss(before repository.Manifest, flags ...string) (accept []string) {
	g.t.Helper()
	restore := regexp.MustCompile(`snapshot restore \S*/(\w+) `)
	for _, c := range []struct {
		code int
		args []string
	}{
		{3, append([]string{"save", g.repo}, flags...)},
		{0, []string{"list", g.repo}},
		{5, []string{"restore", g.repo + "latest", "--dry-run"}},
		{3, []string{"verify", g.repo}},
		{3, []string{"age", g.repo}},
	} {
		_, errs := g.run(c.code, append([]string{"snapshot"}, c.args...)...)
		named := restore.FindStringSubmatch(errs)
		if !strings.Contains(errs, "the cluster has lost data: ") || named == nil || named[1] != repository.ShortID(before.Name) {
			g.t.Fatalf("%s does not name %s:\n%s", c.args[0], before.Name, errs)
		}
		accept = strings.Fields(regexp.MustCompile(`--supersede \S+`).FindString(errs))
	}
	return accept
}

func TestAWipedKubernetesHasLostDataUntilItIsRestored(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/registry/clusterroles/", 120, "first")
	g.create("/registry/secrets/", 80, "first")
	full, _ := g.save("full")
	g.remove("/registry/")
	g.create("/registry/clusterroles/", 120, "again")
	g.wantLoss(full)
	g.create("/registry/secrets/", 80, "again")
	g.wantLoss(full, "--keep-last", "1")

	restored := g.restore(full, false)
	restored.save("back")
	restored.wantNoAlert()
}

func TestOrdinaryLivesRaiseNoAlert(t *testing.T) {
	t.Parallel()
	const old, kept = "/registry/configmaps/old/", "/registry/clusterroles/"
	for name, life := range map[string]func(g *generation) (change func()){
		"a namespace with most objects is deleted": func(g *generation) func() {
			g.create(kept, 70, "a")
			g.create(old, 400, "a")
			return func() { g.remove(old) }
		},
		"the oldest objects are deleted": func(g *generation) func() {
			g.create(old, 100, "a")
			g.create(kept, 120, "a")
			return func() { g.remove(old) }
		},
		"events and locks expire": func(g *generation) func() {
			client := etcdtest.Client(g.t, g.Endpoints()...)
			lease := must(client.Grant(g.t.Context(), 3600))(g.t).ID
			g.create("/registry/events/", 200, "a", clientv3.WithLease(lease))
			g.create(kept, 30, "a")
			return func() { must(client.Revoke(g.t.Context(), lease))(g.t) }
		},
		"an application deletes half of its keys": func(g *generation) func() {
			g.create("/a/", 50, "v")
			g.create("/b/", 50, "v")
			return func() { g.remove("/a/") }
		},
		"an application replaces all keys": func(g *generation) func() {
			g.create("/a/", 80, "v")
			return func() {
				g.remove("/a/")
				g.create("/b/", 80, "v")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGeneration(t, t.TempDir()+"/")
			change := life(g)
			file := t.TempDir() + "/etcd.db"
			g.save("before")
			g.run(0, "snapshot", "save", file)
			change()
			g.save("after")
			g.run(0, "snapshot", "save", file)
			g.run(0, "snapshot", "age", g.repo)
			g.run(0, "snapshot", "restore", g.repo+"latest", "--dry-run")
		})
	}
}

func TestOnlyTheSameKeysEndTheAlertAndASecondLossKeepsItsBackup(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/app/", 60, "v")
	full, _ := g.save("full")
	g.remove("/app/")
	g.wantLoss(full)
	g.create("/other/", 200, "v")
	second, _ := g.saveAfterLoss("other keys")
	g.remove("/other/")
	g.wantLoss(full)
	if !g.pruneAfterTheHold(second) {
		t.Fatal("the backup before the second loss was pruned")
	}
	g.run(0, "db", "put-back", g.repo+full.Name, "--prefix", "/app/", "--yes")
	g.save("accepted", g.wantLoss(second)...)
	g.run(0, "snapshot", "age", g.repo)
}

// The UIDs of the objects fit the backups on both sides of the rollback.
func TestAHigherRevisionDoesNotEndARollback(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	out, errs := expectRun(t, 0, "snapshot", "keygen", dir+"/key")
	encrypted := []string{"--encrypt-to", regexp.MustCompile(`age1\w+`).FindString(out + errs)}
	g := startGeneration(t, dir+"/r/")
	g.create("/registry/secrets/", 20, "a")
	g.Members[0].Kill()
	err := os.CopyFS(dir+"/old", os.DirFS(g.Members[0].DataDir))
	if err != nil {
		t.Fatal(err)
	}
	g.Start()
	g.create("/registry/pods/", 10, "lost")
	full, _ := g.save("full", encrypted...)
	g.Members[0].Kill()
	g.startWith(dir + "/old")
	behind, _ := g.saveAfterLoss("behind", encrypted...)
	g.create("/registry/jobs/", 30, "a")
	g.saveAfterLoss("ahead", encrypted...)
	g.pruneAfterTheHold(full)
	g.run(5, "snapshot", "delete", g.repo+behind.Name, "--yes")
	_, errs = g.saveAfterLoss("later", encrypted...)
	if !strings.Contains(errs, "snapshot restore "+g.repo+repository.ShortID(full.Name)) {
		t.Errorf("the save does not name %s:\n%s", full.Name, errs)
	}
	g.save("accepted", append(encrypted, strings.Fields(regexp.MustCompile(`--supersede \S+`).FindString(errs))...)...)
	g.save("quiet", encrypted...)
}

func TestAnEmptyStartWithTheFirstIDNamesTheBackupOfTheRestoredCluster(t *testing.T) {
	t.Parallel()
	first := startGeneration(t, t.TempDir()+"/")
	first.fill()
	old, _ := first.save("old")
	second := first.restore(old, false)
	newest, _ := second.save("newest")
	second.Members[0].Kill()
	first.startWith("")
	first.wantLoss(newest)

	third := first.restore(newest, false)
	third.save("back")
	third.wantNoAlert()
}

func TestListIsQuietAfterARestoreHasEndedARollback(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	full, _ := g.save("full")
	g.Members[0].Kill()
	g.startWith("")
	empty, _ := g.saveAfterLoss("empty")
	wrong := g.restore(empty, false)
	wrong.wantLoss(full)
	right := wrong.restore(full, false)
	right.save("back")
	right.wantNoAlert()
}

func TestANearlyEmptyFirstBackupDoesNotExcuseANewInstallation(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.save("first")
	g.fill()
	full, _ := g.save("full")
	again := g.reinstall()
	again.run(0, "put", "mark", "again")
	again.wantLoss(full)
}

func TestAClusterIsComparedWithTheOneThatItsContextHasSavedBefore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	saveAs := func(code int, g *generation, context string) {
		t.Helper()
		config := []string{"--config", dir + "/config.yaml"}
		expectRun(t, 0, append([]string{"config", "set-context", context, "--endpoints", g.Endpoints()[0]}, config...)...)
		expectRun(t, code, append([]string{"snapshot", "save", g.repo, "--context", context}, config...)...)
	}
	old := startGeneration(t, dir+"/r/")
	old.fill()
	saveAs(0, old, "prod")
	saveAs(0, startGeneration(t, old.repo), "lab")
	saveAs(3, startGeneration(t, old.repo), "prod")
}

func TestSupersedeAllAcceptsEachNewInstallation(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	for night := range 3 {
		g.create(fmt.Sprint("/night", night, "/"), 20, "v")
		g.save("full")
		if night == 0 {
			g.Members[0].Kill()
			g.startWith("")
		} else {
			g = g.reinstall()
		}
		_, errs := g.save("new", "--supersede", "all")
		if strings.Contains(errs, "ANOTHER HISTORY") || strings.Contains(errs, "no effect") {
			t.Errorf("the save warns: %s", errs)
		}
		g.save("later")
	}
	g.create("/app/", 20, "v")
	full, _ := g.save("full")
	g.remove("/app/")
	g.wantLoss(full)
	g.save("accepted", "--supersede", "all")
	g.save("later")
	if !g.pruneAfterTheHold(full) {
		t.Error("the backup before the latest accepted loss was pruned")
	}
	out, _ := g.run(0, "snapshot", "list", g.repo+output.ID(g.id)+"/")
	if !strings.Contains(out, "last before an accepted loss") {
		t.Errorf("list does not say why that backup stays:\n%s", out)
	}
}

func TestARestoreOfTheEndLeavesTheChoiceAfterALoss(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	g.save("full")
	g.remove("app/")
	g.logAfter(g.saveInTrouble("empty"))
	dir := t.TempDir() + "/new"
	_, errs := expectRun(t, 5, "snapshot", "restore", g.repo+"@end", "--data-dir", dir, "--move-aside", "--yes")
	choices := printedRestores(errs)
	if len(choices) != 2 || !strings.Contains(errs, "refusing to restore @end") || !strings.Contains(errs, "db history") {
		t.Fatalf("want two restores, and the search in the change log:\n%s", errs)
	}
	for i, mark := range []string{"full", "archived"} {
		expectRun(t, 0, choices[i]...)
		wantMarkIn(t, dir, mark)
	}
}

func TestASaveThatCannotReadTheLastManifestStoresItsBackupAndFails(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	s, proxy, repo := clitest.NewSession(t), faultproxy.NewHTTP(t, server.URL), "s3://"+server.Bucket(t)+"/r/"
	do, direct := lineChecker(t, "", s.Endpoint), " --s3-endpoint "+server.URL
	etcdtest.Fill(t, s.Client, "/app/", 20, 1)
	do(0, "snapshot save "+repo+direct, "")
	name := regexp.MustCompile(`([^/\s]+)\n$`).FindStringSubmatch(do(0, "snapshot list -o name "+repo+direct, ""))[1]
	do(0, "del /app/ --prefix --yes --force", "")
	for _, object := range []string{name + ".json", "index.zst"} {
		proxy.Add(faultproxy.Rule{Method: http.MethodGet, Path: object, Status: http.StatusServiceUnavailable})
	}
	do(4, "snapshot save "+repo+" --s3-retry-for 1ms --s3-endpoint "+proxy.URL, "^Saved .*cannot check whether the cluster has lost data")
	do(3, "snapshot age "+repo+direct, "has lost data")
}

func TestASaveIgnoresAManifestThatIsDamagedForGood(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	damaged, _ := g.save("first")
	err := os.WriteFile(g.repo+damaged.ClusterID+"/"+damaged.Name+".json", []byte("{"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	g.run(0, "snapshot", "save", g.repo)
}

func TestAnEmptiedClusterThatReturnsAfterARestoreStillLacksItsData(t *testing.T) {
	t.Parallel()
	for name, isSavedEmpty := range map[string]bool{"the loss was reported": true, "it was restored before the next save": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first := startGeneration(t, t.TempDir()+"/")
			first.create("/app/", 100, "v")
			full, _ := first.save("full")
			first.remove("/app/")
			if isSavedEmpty {
				first.wantLoss(full)
			}
			second := first.restore(full, false)
			newest, _ := second.save("newest")
			second.Members[0].Kill()
			first.Start()
			first.wantLoss(newest)
			first.save("accepted", first.wantLoss(newest, "--keep-last", "1")...)
			first.run(0, "snapshot", "age", first.repo)
		})
	}
}

func TestAnOldClusterBesideItsSuccessorIsJudgedByItsOwnBackups(t *testing.T) {
	t.Parallel()
	first := startGeneration(t, t.TempDir()+"/")
	first.create("/app/", 100, "v")
	full, _ := first.save("full")
	second := first.restore(full, false)
	second.save("restored")
	first.Start()
	intact, _ := first.save("intact")
	first.run(0, "snapshot", "age", first.repo)
	second.save("newest")
	first.remove("/app/")
	first.wantLoss(intact)
}

func TestThePrintedSaveAcceptsALossOnlyFromItsCluster(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	g.save("full")
	g.remove("app/")
	g.saveAfterLoss("empty")
	_, errs := expectRun(t, 3, "snapshot", "age", g.repo)
	printed := strings.Fields(regexp.MustCompile(`snapshot save .*`).FindString(errs))
	startGeneration(t, g.repo).run(5, printed...)
	g.run(0, printed...)
	expectRun(t, 0, "snapshot", "age", g.repo)
}

func TestKubernetesIsNotTakenForAQueue(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/registry/secrets/", 40, "first")
	g.save("full")
	g.remove("/registry/")
	_, empty := g.saveAfterLoss("empty")
	g.create("/registry/secrets/", 30, "again")
	_, again := g.saveAfterLoss("again")
	if strings.Contains(empty+again, "--queue") || !strings.Contains(again, "it has 32 keys, but most of the 42 earlier ones are not among them") {
		t.Errorf("the saves say:\n%s%s", empty, again)
	}
}

func TestASaveSaysThatTheIDOfABackupDoesNotAcceptARollback(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	full, _ := g.save("full")
	g.Members[0].Kill()
	g.startWith("")
	g.saveAfterLoss("empty")
	_, errs := g.saveAfterLoss("wrong ID", "--supersede", repository.ShortID(full.Name))
	if !strings.Contains(errs, "does not accept a rollback; use --supersede "+full.Lineage) {
		t.Errorf("the save does not say what to type:\n%s", errs)
	}
	g.save("accepted", "--supersede", full.Lineage)
}

func TestAnEmptiedClusterDoesNotReplaceAGoodFile(t *testing.T) {
	t.Parallel()
	g, dir := startGeneration(t, ""), t.TempDir()
	do := lineChecker(t, dir, g.Endpoints()[0])
	key := regexp.MustCompile(`age1\w+`).FindString(do(0, "snapshot keygen DIR/key", ""))
	saveBoth := func(code int, want string) {
		t.Helper()
		do(code, "snapshot save DIR/etcd.db", want)
		do(code, "snapshot save DIR/sealed.db --encrypt-to "+key, want)
	}
	g.create("/app/", 120, "v")
	saveBoth(0, "")
	g.remove("/app/")
	saveBoth(3, `^Saved .*\.db\.emptied\n.*\.db was not replaced.*1 key instead of 121.*snapshot restore \S+\.db .*--overwrite`)
	g.create("/other/", 120, "new")
	saveBoth(3, "was not replaced")
	saveBoth(3, "was not replaced")
	do(0, "db get DIR/etcd.db.emptied /other/1", "new")
	do(0, "snapshot verify DIR/etcd.db.emptied", "")
	do(0, "db put-back DIR/etcd.db --prefix /app/ --yes", "")
	g.remove("/other/")
	saveBoth(0, "")

	g.remove("/app/")
	do(3, "snapshot save DIR/etcd.db", "was not replaced")
	do(0, "snapshot save DIR/etcd.db --overwrite", "")
	do(0, "snapshot save DIR/etcd.db", "")
}

func TestAnOldSnapshotBesideAFileRaisesNoAlert(t *testing.T) {
	t.Parallel()
	g, file := startGeneration(t, ""), t.TempDir()+"/etcd.db"
	g.create("/app/", 100, "v")
	g.run(0, "snapshot", "save", file)
	g.remove("/app/")
	g.run(3, "snapshot", "save", file)
	g.Members[0].Kill()
	g.startWith("")
	g.create("/a/", 20, "v")
	g.run(0, "snapshot", "save", file, "--overwrite")
	g.remove("/a/")
	g.create("/b/", 20, "v")
	g.run(0, "snapshot", "save", file)
}
