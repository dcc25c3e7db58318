package snapshot_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// keyChange is a change in the output of db history.
type keyChange struct {
	Revision         int64
	Earliest, Latest time.Time
}

// A repository with a log shows what it can restore, and commands read any moment of it.
func TestCommandsReadEveryMomentOfALog(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	repo := t.TempDir() + "/"
	do := func(want int, args ...string) (out, errs string) {
		t.Helper()
		code, out, errs := clitest.Run(t, append([]string{"etcdkit"}, args...)...)
		if code != want {
			t.Fatalf("%v: exit code %d, want %d\n%s%s", args, code, want, out, errs)
		}
		return out, errs
	}
	do(0, "snapshot", "save", repo, "--endpoints", cluster.Endpoints()[0])
	found, err := repository.ReadContents(t.Context(), store.NewFolder(repo), "")
	if err != nil || len(found.Backups) != 1 {
		t.Fatalf("%+v, %v", found, err)
	}
	base := found.Backups[0]
	for i := range 20 {
		if _, err := client.Put(t.Context(), "key", fmt.Sprint("value ", i)); err != nil {
			t.Fatal(err)
		}
	}
	begin := time.Now().Add(-time.Hour).Truncate(time.Second)
	at := changelog.Origin{ClusterID: base.ClusterID, Lineage: base.Lineage}
	snapshottest.Archive(t, store.NewFolder(repo), at, snapshottest.Changes(t, snapshottest.Take(t, client), base.Revision), func(rev int64) time.Time {
		return begin.Add(2*time.Hour + time.Duration(rev-base.Revision)*time.Second)
	})

	rev := func(i int64) string { return fmt.Sprint(base.Revision + i) }
	if out, _ := do(0, "snapshot", "list", repo); !strings.Contains(out, "-"+rev(20)+" ") || !strings.Contains(out, "every revision\n") {
		t.Errorf("list:\n%s", out)
	} else if !regexp.MustCompile(`only by revision.*\n1 window, 1 base`).MatchString(out) {
		t.Errorf("the log begins an hour after the base, but the list does not say so:\n%s", out)
	}
	out, _ := do(0, "snapshot", "list", repo, "-w", "json")
	var listed struct{ Windows []changelog.Window }
	if err := json.Unmarshal([]byte(out), &listed); err != nil || len(listed.Windows) != 1 || listed.Windows[0].Last != base.Revision+20 {
		t.Errorf("list -w json: %v\n%s", err, out)
	}
	time5 := begin.Add(2*time.Hour + 5*time.Second).Format(time.RFC3339)
	for moment, want := range map[string]string{rev(3): "value 2", time5: "value 4", "end": "value 19"} {
		if out, _ := do(0, "db", "get", repo+"@"+moment, "key"); strings.TrimSpace(out) != want {
			t.Errorf("db get at %s: %q, want %q", moment, out, want)
		}
	}
	if out, _ := do(3, "db", "diff", repo+"@"+rev(3), repo+"@"+rev(4)); !strings.Contains(out, "key") {
		t.Errorf("db diff:\n%s", out)
	}
	out, errs := do(0, "snapshot", "restore", repo, "--to-time", time5, "--dry-run", "--data-dir", filepath.Join(t.TempDir(), "x"))
	if !strings.Contains(out, "--to-revision "+rev(5)) || !strings.Contains(out, base.Name) || !strings.Contains(errs, rev(6)) {
		t.Errorf("the plan must name the revision, the backup and the next revision:\n%s%s", out, errs)
	}
	for moment, want := range map[string]string{rev(3): "value 2", time5: "value 4"} {
		dir := filepath.Join(t.TempDir(), "x")
		do(0, "snapshot", "restore", repo+"@"+moment, "--data-dir", dir)
		if out, _ := do(0, "db", "get", dir, "key"); strings.TrimSpace(out) != want {
			t.Errorf("restored at %s: %q, want %q", moment, out, want)
		}
	}
	if out, _ := do(0, "snapshot", "restore", repo+"@"+time5, "--dry-run", "--data-dir", "/x"); !strings.Contains(out, "--to-revision "+rev(5)) {
		t.Errorf("the plan must name the revision:\n%s", out)
	}
	do(2, "snapshot", "restore", repo+"@end", "--to-revision", rev(3), "--data-dir", "/x")
	out, _ = do(0, "db", "history", repo, "key", "-w", "json")
	var history struct{ Events []keyChange }
	if err := json.Unmarshal([]byte(out), &history); err != nil || len(history.Events) != 20 {
		t.Fatalf("db history: %v\n%s", err, out)
	}
	for i, e := range history.Events {
		written := begin.Add(2*time.Hour + time.Duration(i+1)*time.Second)
		if e.Revision != base.Revision+int64(i)+1 || e.Latest.Before(written) || e.Earliest.IsZero() || e.Earliest.After(written) || (i > 0 && e.Latest.Sub(e.Earliest) > 2*time.Second) {
			t.Errorf("change %d is %+v, want one at %s", i, e, written)
		}
	}
	if _, errs := do(5, "snapshot", "restore", repo, "--data-dir", filepath.Join(t.TempDir(), "x")); !strings.Contains(errs, "/@end") {
		t.Errorf("a restore of the latest backup does not mention the newer changes in the log: %s", errs)
	}
	if _, errs := do(0, "snapshot", "restore", repo, "--to-revision", "end", "--data-dir", filepath.Join(t.TempDir(), "x")); strings.Contains(errs, "/@end") {
		t.Errorf("a restore of the end of the log suggests the same: %s", errs)
	}
	if _, errs := do(1, "snapshot", "restore", repo, "--to-time", "3000-01-01T00:00:00Z", "--data-dir", filepath.Join(t.TempDir(), "x")); !strings.Contains(errs, "after the end of the change log") {
		t.Errorf("a time in the future: %s", errs)
	}
	do(2, "snapshot", "restore", repo, "--to-time", "yesterday", "--data-dir", filepath.Join(t.TempDir(), "x"))
	if out, _ := do(0, "snapshot", "verify", repo, "--chain"); !strings.Contains(out, "from "+repository.ShortID(base.Name)) {
		t.Errorf("verify --chain:\n%s", out)
	}
}

// A deletion is found without knowing a key, and a lost segment is never hidden.
func TestADeletionAndALostSegmentAreFound(t *testing.T) {
	t.Parallel()
	avoidTheFullHour(t)
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	repo := t.TempDir() + "/"
	do := func(want int, line, pattern string) {
		t.Helper()
		code, out, errs := clitest.Kit(t, strings.Fields(strings.ReplaceAll(line, "REPO/", repo)+" --endpoints "+endpoint)...)
		if code != want || !regexp.MustCompile(pattern).MatchString(out+errs) {
			t.Errorf("%s: exit code %d, want %d and %s\n%s%s", line, code, want, pattern, out, errs)
		}
	}
	for _, change := range []string{"put shop/a 1", "put shop/b 2", "del shop/ --prefix --yes", "put other 3"} {
		do(0, change, "")
		do(0, "snapshot archive REPO/ --once", "")
	}
	do(0, "db history REPO/ shop/ --prefix --deleted", `KEY\n8 .* 0 +2 +shop/a\n(?s:.*)restore \S+/@7`)
	do(0, "db history REPO/ shop/ --prefix --limit 1", "newest 1 of 2")
	do(1, "db history REPO/ shop/", "shop/ --prefix")
	do(2, "db history live shop/ --prefix", "requires a whole repository")
	do(0, "db get REPO/latest shop/a", "/@end")
	do(3, "snapshot age REPO/ --max 1ms", `the archive ended .* ago, at revision 12(?s:.*)runs snapshot archive`)

	segments, err := filepath.Glob(repo + "*/log/0*.json")
	if err != nil || len(segments) != 3 || os.Remove(segments[1]) != nil {
		t.Fatalf("%q, %v", segments, err)
	}
	do(3, "snapshot verify REPO/ --chain", "bad .*revisions 7 to 9 are missing")
	do(0, "snapshot list REPO/", "7 to 12 cannot be restored")
	do(0, "snapshot age REPO/", "7 to 12 cannot be restored")
	do(4, "db history REPO/ other", "7 to 12 cannot be restored")
	do(4, "db get REPO/ shop/a", `without the change log, use \S+/latest`)
	if err := os.Remove(segments[2]); err != nil {
		t.Fatal(err)
	}
	do(0, "db get REPO/@end shop/a", "7 to 12 .* MISSING")
}

// A backup that was taken during maintenance contains the lock, and so does a cluster that is restored from it.
func TestLongMaintenanceWaitsForAnAbandonedLock(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	endpoints := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 1}).Endpoints()
	client := etcdtest.Client(t, endpoints...)
	args := []string{"defrag-all", "--all", "--yes", "--endpoints", endpoints[0]}
	if _, err := maintain.AcquireLock(t.Context(), client, 8*time.Second); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := clitest.Kit(t, args...); code != 5 {
		t.Errorf("while the lock is renewed: exit code %d\n%s", code, errs)
	}
	if err := client.Lease.Close(); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := clitest.Kit(t, args...); code != 0 {
		t.Errorf("afterwards: exit code %d\n%s", code, errs)
	}
}

// A cluster that is restored from the base would be open to everybody.
func TestEnablingAuthenticationIsAChangeOfUsers(t *testing.T) {
	t.Parallel()
	s, repo := clitest.NewSession(t), t.TempDir()+"/"
	once := "snapshot archive " + repo + " --once --user root:secret"
	for _, line := range []string{"user add root:secret", "user grant-role root root", "put a 1", once, "auth enable", "put a 2 --user root:secret", once} {
		if got := s.Run(strings.Fields(line)...); got.Code != 0 {
			t.Fatalf("%s: %+v", line, got)
		}
	}
	if got := s.Run("snapshot", "restore", repo+"@end", "--data-dir", t.TempDir()+"/new"); !strings.Contains(got.Err, "authentication was turned on") {
		t.Errorf("no warning: %+v", got)
	}
}

// What the log lacks is said, and a copied archive restores the same.
func TestTheLogIsCopiedAndItsUsersAreOld(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	dir := t.TempDir() + "/"
	do := func(args ...string) (out, errs string) {
		t.Helper()
		code, out, errs := clitest.Run(t, append([]string{"etcdkit"}, args...)...)
		if code != 0 {
			t.Fatalf("%v: exit code %d\n%s%s", args, code, out, errs)
		}
		return out, errs
	}
	write := func() {
		t.Helper()
		if _, err := client.Put(t.Context(), "key", "value"); err != nil {
			t.Fatal(err)
		}
		do("snapshot", "archive", dir+"repo/", "--once", "--endpoints", cluster.Endpoints()[0])
	}
	plan := []string{"snapshot", "restore", dir + "repo/", "--to-revision", "end", "--dry-run", "--data-dir", dir + "x"}
	write()
	write()
	if _, errs := do(plan...); strings.Contains(errs, "users and roles are restored") {
		t.Errorf("nothing has changed: %s", errs)
	}
	if _, err := client.UserAdd(t.Context(), "ann", "secret"); err != nil {
		t.Fatal(err)
	}
	write()
	old := regexp.MustCompile("users and roles are restored from revision 3, because the change log does not contain them; they were changed since")
	if _, errs := do(plan...); !old.MatchString(errs) {
		t.Errorf("the plan says nothing about the new user: %s", errs)
	}
	if out, _ := do("snapshot", "copy", dir+"repo/", dir+"copy/"); !strings.Contains(out, "copied 2 segments, up to revision") {
		t.Errorf("copy: %s", out)
	}
	if out, _ := do("snapshot", "copy", dir+"repo/", dir+"copy/"); !strings.Contains(out, "already exists, up to revision") {
		t.Errorf("copy again: %s", out)
	}
	if _, errs := do("snapshot", "copy", dir+"repo/", dir+"other/", "latest"); !strings.Contains(errs, "the change log was not copied") {
		t.Errorf("copy of one backup: %s", errs)
	}
	_, errs := do("snapshot", "restore", dir+"copy/", "--to-revision", "end", "--data-dir", dir+"restored",
		"--name", "a", "--initial-cluster", "a=http://127.0.0.1:1,b=http://127.0.0.1:2")
	if !old.MatchString(errs) || !strings.Contains(errs, "restore the other members from "+dir+"copy/") || !strings.Contains(errs, ", so that all members get the same data") {
		t.Errorf("restore: %s", errs)
	}
}

func TestATimeFromTheHistoryIncludesItsChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for _, value := range []string{"old", "new"} {
		do(0, "put key "+value, "")
		do(0, "snapshot archive DIR/ --once", "")
	}
	row := regexp.MustCompile(`updated .*(\d{4}-\d\d-\d\d ).*(\d\d:\d\d:\d\d \S+)`).FindStringSubmatch(do(0, "db history DIR/ key", ""))
	if row == nil {
		t.Fatal("the history has no time")
	}
	if _, out, errs := clitest.Kit(t, "db", "get", dir+"/@"+row[1]+row[2], "key"); out != "new" {
		t.Errorf("%s: got %q, want the new value\n%s", row[0], out, errs)
	}
}

func TestTheHistoryOffersTheStateBeforeTheLargestDeletion(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.create("/many/", 10, "v")
	g.create("/few/", 2, "v")
	base, _ := g.save("full")
	g.remove("/many/")
	g.remove("/few/")
	g.logAfter(base)
	_, errs := g.run(0, "db", "history", g.repo, "", "--prefix", "--deleted")
	for _, revision := range []int64{base.Revision, base.Revision + 1} {
		if !strings.Contains(errs, fmt.Sprintf("restore %s@%d ", g.repo, revision)) {
			t.Errorf("no restore of revision %d:\n%s", revision, errs)
		}
	}
}
