package snapshot_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// lineChecker returns a function that runs a command line against an endpoint, and checks its exit code and output.
// DIR in the line stands for dir.
func lineChecker(t *testing.T, dir, endpoint string) func(code int, line, pattern string) string {
	t.Helper()
	avoidTheFullHour(t)
	return func(want int, line, pattern string) string {
		t.Helper()
		code, out, errs := clitest.Kit(t, strings.Fields(strings.ReplaceAll(line, "DIR", dir)+" --endpoints "+endpoint)...)
		if code != want || !regexp.MustCompile("(?s)"+pattern).MatchString(out+errs) {
			t.Errorf("%s: exit code %d, want %d and %s\n%s%s", line, code, want, pattern, out, errs)
		}
		return out
	}
}

// avoidTheFullHour lets a test run within one hour of the clock. When an hour is over, the archiver merges its segments,
// and a test that deletes or counts their files would not find them.
func avoidTheFullHour(t *testing.T) {
	t.Helper()
	etcdtest.Until(t, "the next hour", func(context.Context) bool { return time.Now().UTC().Minute() != 59 })
}

func TestAPlanNeedsNoIdentity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/id", []byte(id.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	encrypt := " --encrypt-to " + id.Recipient().String()
	archive := func() { do(0, "snapshot archive DIR/repo/ --once"+encrypt, "") }
	archive()
	lease := strings.Fields(do(0, "lease grant 600", ""))[1]
	do(0, "put a 1 --lease "+lease, "")
	do(0, "put b 1 --lease "+lease, "") // revision 5
	do(0, "lease revoke --yes "+lease, "")
	archive()
	moment := time.Now().UTC().Format(time.RFC3339Nano)
	archive()

	if out := do(0, "snapshot restore DIR/repo/@end --dry-run", "add --identity FILE.*--bump-revision 1000000000.*--to-revision 9.*cannot check"); strings.Contains(out, "-token") {
		t.Errorf("the plan cannot know the token:\n%s", out)
	}
	do(0, "snapshot restore DIR/repo/ --dry-run --to-time "+moment, "--to-revision 7.*may find a later revision")
	do(0, "snapshot restore DIR/repo/@5 --dry-run -w json", `"unknownLeaseKeys": ?null`)
	do(0, "snapshot restore DIR/repo/@5 --dry-run --identity DIR/id", "-token.*2 keys with 1 lease")
	do(1, "snapshot restore DIR/repo/@5 --data-dir DIR/new", "--identity")
	do(0, "snapshot save DIR/file.age"+encrypt, "")
	do(1, "snapshot restore DIR/file.age --dry-run --to-revision 99", "contains revisions 1 to 10")
}

func TestAnIntactArchiveRaisesNoDoubts(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for range 2 {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/ --once", "")
	}
	do(0, "db info DIR/@end", "proven")
	do(0, "put a 2", "")
	do(0, "snapshot save DIR/", "")
	if out := do(0, "snapshot verify DIR/ --chain", "OK"); strings.Contains(out, "missing") {
		t.Errorf("the log has only not reached the new backup yet:\n%s", out)
	}
}

// After a cluster was replaced, the same revision means another change in its old log.
func TestAHistorySkipsTheLogOfAnotherHistory(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 1})
	do := lineChecker(t, t.TempDir(), servers.Endpoints()[0])
	const key = "/registry/configmaps/shop/app"
	write := func() {
		if _, err := etcdtest.Client(t, servers.Endpoints()...).Put(t.Context(), key, clitest.ConfigMap); err != nil {
			t.Fatal(err)
		}
		do(0, "snapshot archive DIR/ --once", "")
	}
	write()
	write()
	do(0, "del --yes "+key, "") // revision 8
	write()
	histories := []string{"db history DIR/ " + key, "db history DIR/ /registry/ --prefix", "kube history configmap app -n shop --from DIR/ --etcd-prefix /registry"}
	deletion := regexp.MustCompile(`\n *8 `)
	for _, line := range histories {
		do(0, line, deletion.String())
	}
	servers.Members[0].Kill()
	if err := os.RemoveAll(servers.Members[0].DataDir); err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Start()
	write()
	write()
	for _, line := range histories {
		if out := do(0, line, ""); deletion.MatchString(out) {
			t.Errorf("%s shows a deletion of the old history:\n%s", line, out)
		}
	}
}

func TestAHistorySurvivesADamagedFirstBase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "snapshot archive DIR/ --once", "")
	first, _ := filepath.Glob(dir + "/*/*.zst")
	do(0, "put a 1", "") // revision 4
	do(0, "snapshot save DIR/", "")
	do(0, "snapshot archive DIR/ --once", "")
	data, err := os.ReadFile(first[0])
	if err == nil {
		err = os.WriteFile(first[0], make([]byte, len(data)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	do(4, "db history DIR/ a", `\n *4 `)
}

func TestAHistoryUpToAMomentReadsTheEarlierLog(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	write := func() {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/ --once", "")
	}
	for range 3 { // the revisions 2, 5 and 8
		write()
	}
	do(0, "compaction --physical --yes 8", "")
	do(0, "snapshot save DIR/", "")
	write()
	write()
	do(0, "del --yes a", "") // revision 17
	write()
	if out := do(0, "db history DIR/@14 a", `(?s)\n *2 .*\n *5 .*\n *8 .*\n *11 .*\n *14 `); regexp.MustCompile(`missing|\n *17 `).MatchString(out) {
		t.Errorf("want exactly the revisions up to 14:\n%s", out)
	}
	do(0, "snapshot archive DIR/ --once --base-every 1ms", "") // this base has the last revision of the log
	do(0, "db history DIR/@end a", `(?s)\n *2 .*\n *17 .*which contains revision`)
	do(0, "snapshot save DIR/", "") // the end of the lock is not in the log
	do(0, "db history DIR/@end a", "ignored the change log")
}

func TestAHistoryReadsTheLogAfterAChangeOfKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	for _, name := range []string{"old", "new"} {
		recipient, err := repository.CreateIdentity(filepath.Join(dir, name), repository.Classic)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the last change has revision 11
			do(0, "put a 1", "")
			do(0, "snapshot archive DIR/repo/ --once --encrypt-to "+recipient, "")
		}
	}
	do(4, "db history DIR/repo/ a --identity DIR/new", `(?s)\n *11 .*changes may be missing`)
}

// etcd 3.7 shows the revision of the users to everybody.
func TestLongAnArchiverWithoutTheRoleRootWarns(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	const once = "snapshot archive DIR/repo/ --once"
	for name, runs := range map[string]int{"the log has the revision of the users": 2, "only the backup has it": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			do := lineChecker(t, t.TempDir(), etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35}).Endpoints()[0])
			for _, line := range []string{
				"user add root:secret", "user grant-role root root", "user add all:secret", "role add all", "user grant-role all all",
				"role grant-permission all readwrite \x00 --from-key",
			} {
				do(0, line, "")
			}
			for range runs {
				do(0, once, "")
			}
			do(0, "auth enable", "")
			do(0, once+" --user all:secret", "lacks the role root")
			do(0, "snapshot restore DIR/repo/@end --data-dir DIR/new", "authentication was turned on")
		})
	}
}

// Clients may know the newest revision in the repository. The automatic bump passes it in large steps, because members are
// restored at different times.
func TestABumpMustPassTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	archive := func() {
		do(0, "put a 1", "")
		do(0, "snapshot archive DIR/repo/ --once", "")
	}
	for range 3 { // the base has revision 3, and the log ends at 9
		archive()
	}
	const bump = " --data-dir DIR/new --move-aside --mark-compacted --bump-revision "
	do(1, "snapshot restore DIR/repo/@5"+bump+"4", "know revision 9.*5 or more")
	do(1, "snapshot restore DIR/repo/@5 --dry-run"+bump+"4", "know revision 9")
	base := strings.TrimSpace(do(0, "snapshot list DIR/repo/ -o name", ""))
	do(0, "snapshot restore DIR/repo/"+base+" --dry-run"+bump+"4", "know revision 9")
	plan := do(0, "snapshot restore DIR/repo/@5 --dry-run -w json"+bump+"5", "")
	archive()
	do(0, restoresIn(t, plan)[0], "know revision 12")
	do(0, "snapshot save DIR/repo/", "")
	do(1, "snapshot restore DIR/repo/@5"+bump+"8", "know revision 13")

	logs, _ := filepath.Glob(dir + "/repo/*/log")
	if err := os.WriteFile(logs[0]+"/0000000002000000000-0000000002000000000-4567abcd-0123abcd.log", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	do(0, "snapshot restore DIR/repo/@5 --dry-run", "--bump-revision 3000000000")
}

// Members with different bumps would form a cluster that looks healthy.
func TestAnotherBumpGetsAnotherToken(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/db", snapshottest.Kubernetes(), 0o600); err != nil {
		t.Fatal(err)
	}
	do, token := lineChecker(t, dir, "127.0.0.1:1"), regexp.MustCompile(`etcdkit-[0-9a-f]{12}[-\w]*`)
	for _, moment := range []string{"", " --to-revision 290"} {
		restore := "snapshot restore DIR/db -w json" + moment + " --data-dir "
		automatic := token.FindString(do(0, restore+t.TempDir(), ""))
		for bump, suffix := range map[string]string{"1000000000 --mark-compacted": "", "none": "-bump-0", "500 --mark-compacted": "-bump-500"} {
			line := restore + t.TempDir() + " --move-aside --bump-revision " + bump
			do(0, restoresIn(t, do(0, line+" --dry-run", ""))[0]+" -w json", automatic+suffix+`"`)
			if suffix != "" {
				do(1, line+" --initial-cluster-token "+automatic, "another --bump-revision")
				do(1, restore+"DIR/new --initial-cluster-token "+automatic+suffix, "another --bump-revision")
			}
		}
	}
}

// restoresIn returns the restore commands of a plan in JSON.
func restoresIn(t *testing.T, plan string) (lines []string) {
	t.Helper()
	for _, match := range regexp.MustCompile(`"restore": ?"etcdkit ([^"]*)"`).FindAllStringSubmatch(plan, -1) {
		lines = append(lines, strings.ReplaceAll(match[1], "'", ""))
	}
	if len(lines) == 0 {
		t.Fatalf("the plan has no commands: %s", plan)
	}
	return lines
}

// At first, only a later backup contains the revision. A restore fails if the token of the plan does not fit its data.
func TestAPlanStaysValidWhileTheArchiveGrows(t *testing.T) {
	t.Parallel()
	do := lineChecker(t, t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	const archive, save = "snapshot archive DIR/repo/ --once", "snapshot save DIR/repo/"
	for _, line := range []string{"put a 1", archive, archive, "put a 2", "put a 3", save} {
		do(0, line, "")
	}
	const members = " --move-aside --data-dir DIR/new --name a --initial-cluster a=http://127.0.0.1:1,b=http://127.0.0.2:1,c=http://127.0.0.3:1"
	do(0, "snapshot restore DIR/repo/@7"+members, "has not reached revision 7.*other members from")
	plan := restoresIn(t, do(0, "snapshot restore DIR/repo/@7 --dry-run -w json"+members, "-token"))
	for _, line := range []string{plan[0], archive, plan[1], save, archive, plan[2]} {
		do(0, line, "")
	}
	do(0, "snapshot restore "+strings.Fields(plan[0])[2]+" --to-revision end"+members, "other members from .* --to-revision 11")
}

// The database that a killed command has rebuilt is not encrypted.
func TestARebuiltDatabaseOfAKilledRunIsRemoved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	do := lineChecker(t, dir, etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	do(0, "snapshot archive DIR/r/ --once", "")
	do(0, "put key value", "")
	do(0, "snapshot archive DIR/r/ --once", "")
	left := dir + "/etcdkit-past-0123456789abcdef"
	if err := errors.Join(os.Mkdir(left, 0o700), os.WriteFile(left+"/in-use", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	do(0, "db get DIR/r/ key --scratch DIR", "value")
	if _, err := os.Stat(left); err == nil {
		t.Error("the directory still exists")
	}
}
