package manual_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// The cluster is quiet, so its WAL keeps the requests of 3.5 on which 3.7.0 to 3.7.3 crash.
func TestLongTheUpgradeGuideLeadsUpAndBack(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	u := newUpgrader(t)
	u.run("etcdkit snapshot init backups/ && etcdkit put shop/apples red")
	first := u.cluster.Members[0]

	kept := u.keepBackup()
	u.checkReady("3.6")
	u.restart(first, reference.Etcd36)
	u.restart(first, reference.Etcd35) // the way back while other members have the old version
	u.replaceMembers(reference.Etcd36, "3.6")

	if out := u.checkReady("3.7"); !strings.Contains(out, "the WAL was not checked") { // it runs on no node
		t.Errorf("the check does not say what it has left out:\n%s", out)
	}
	u.makeRaftSnapshot(first) // the steps for an older 3.7; the other members go without them
	u.replaceMembers(reference.Etcd37, "3.7")
	u.run("etcdkit put shop/pears green")

	u.keepBackup()
	u.enableDowngrade("3.7", "3.6")
	u.restart(first, reference.Etcd36)
	u.run("etcdkit downgrade cancel")
	u.restart(first, reference.Etcd37)
	u.awaitVersions("3.7", "3.7")

	u.enableDowngrade("3.7", "3.6")
	u.replaceMembers(reference.Etcd36, "3.6")
	if got, want := u.run("etcdkit get shop/ --prefix"), "shop/apples\nred\nshop/pears\ngreen\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	u.run("etcdkit snapshot save @main && etcdkit snapshot verify @main/" + kept)
	u.run(strings.ReplaceAll(u.page.Block("snapshot delete"), sampleBackupID, kept+" --yes")) // on a terminal, it asks
}

// sampleBackupID is the ID of the backup on the page.
const sampleBackupID = "0d55f443"

// An upgrader follows the sections of upgrade.md on a real cluster.
type upgrader struct {
	t       *testing.T
	page    *guide.Page
	cluster *etcdtest.Servers
	shell   *clitest.GuideShell
}

func newUpgrader(t *testing.T) *upgrader {
	t.Helper()
	dir := t.TempDir()
	clitest.Installed(t, dir)
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35, Members: 3, Elections: true})
	return &upgrader{t: t, page: guide.Follow(t, docs+"upgrade.md"), cluster: cluster, shell: &clitest.GuideShell{Dir: dir, Env: []string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "XDG_STATE_HOME=" + dir + "/state", "ETCDKIT_CONFIG=" + dir + "/config.yaml",
		"ETCDKIT_ENDPOINTS=" + strings.Join(cluster.Endpoints(), ","),
		"ETCDKIT_COMMAND_TIMEOUT=1m", "ETCDKIT_DIAL_TIMEOUT=1m", // for a loaded machine
	}}}
}

// run runs lines in a shell, and fails the test if one of them fails.
func (u *upgrader) run(lines string) string {
	u.t.Helper()
	lines = strings.ReplaceAll(lines, "etcdkit health", "etcdkit health --max-latency 1m --max-fsync 1m --max-commit 1m") // for a loaded machine
	code, out := u.shell.Sh(u.t, "set -e; "+lines)
	if code != 0 {
		u.t.Fatalf("%s: exit code %d\n%s", lines, code, out)
	}
	return out
}

// keepBackup saves and verifies a backup, and returns its ID.
func (u *upgrader) keepBackup() string {
	u.t.Helper()
	out := u.run(u.page.Block("--keep"))
	id := regexp.MustCompile(`(?m)^Saved .*?\b([0-9a-f]{8})\b`).FindStringSubmatch(out)
	if id == nil {
		u.t.Fatalf("the save prints no ID:\n%s", out)
	}
	u.run(strings.ReplaceAll(u.page.Block("--drill"), sampleBackupID, id[1]))
	return id[1]
}

func (u *upgrader) checkReady(version string) string {
	u.t.Helper()
	out := u.run(strings.ReplaceAll(u.page.Block("--upgrade-to"), "3.6", version))
	if !strings.Contains(out, "READY") {
		u.t.Fatalf("want READY:\n%s", out)
	}
	return out
}

func (u *upgrader) makeRaftSnapshot(member *etcdtest.Server) {
	u.t.Helper()
	list := "ls " + member.DataDir + "/member/snap"
	if out := u.run(list); strings.Contains(out, ".snap") {
		u.t.Fatalf("%s already has a raft snapshot:\n%s", member.Name, out)
	}
	member.AddFlags("--snapshot-count=1")
	u.restart(member, reference.Etcd36)
	etcdtest.Until(u.t, "a raft snapshot", func(context.Context) bool { return strings.Contains(u.run(list), ".snap") })
	member.AddFlags("--snapshot-count=10000") // the default
	u.restart(member, reference.Etcd36)
}

func (u *upgrader) enableDowngrade(from, to string) {
	u.t.Helper()
	u.run(u.page.Block("downgrade enable " + to))
	u.awaitVersions(from, to)
}

func (u *upgrader) restart(member *etcdtest.Server, program reference.Program) {
	u.t.Helper()
	member.Stop()
	member.Use(program)
	member.Start()
	etcdtest.Until(u.t, "healthy members", func(context.Context) bool {
		code, out := u.shell.Sh(u.t, u.page.Block("endpoint health"))
		return code == 0 && strings.Count(out, " is healthy") == len(u.cluster.Members)
	})
}

func (u *upgrader) replaceMembers(program reference.Program, version string) {
	u.t.Helper()
	for _, member := range u.cluster.Members {
		u.restart(member, program)
	}
	u.awaitVersions(version, version)
}

// awaitVersions waits until every member reports these minor versions of its program and its storage.
func (u *upgrader) awaitVersions(program, storage string) {
	u.t.Helper()
	row := regexp.MustCompile(` ` + regexp.QuoteMeta(program) + `\.\d+ +` + regexp.QuoteMeta(storage) + `\.0 `)
	etcdtest.Until(u.t, "the storage version "+storage, func(context.Context) bool {
		return len(row.FindAllString(u.run(u.page.Block("endpoint status")), -1)) == len(u.cluster.Members)
	})
}
