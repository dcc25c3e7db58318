package snapshot_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// saveInTrouble is save for a cluster that may have lost data: the backup is stored, whatever the verdict is.
func (g *generation) saveInTrouble(mark string, flags ...string) repository.Manifest {
	g.t.Helper()
	g.run(0, "put", "mark", mark)
	if code, _, errs := clitest.Kit(g.t, slices.Concat([]string{"snapshot", "save", g.repo, "--endpoints", g.Endpoints()[0]}, flags)...); code != 0 && code != 3 {
		g.t.Fatalf("exit code %d: %s", code, errs)
	}
	all, _ := listedNames(g.t, g.repo)
	return all[len(all)-1]
}

// printedRestores returns the arguments of each restore that a message prints.
func printedRestores(message string) (all [][]string) {
	for _, found := range regexp.MustCompile(`(?m)^\s+etcdkit (snapshot restore .*)$`).FindAllStringSubmatch(message, -1) {
		all = append(all, clitest.ShellWords(found[1]))
	}
	return all
}

// wantChoices checks that a restore of latest refuses, and that the commands which it prints restore these marks.
func wantChoices(t *testing.T, repo string, marks ...string) {
	t.Helper()
	dir := t.TempDir() + "/new"
	expectRun(t, 5, "snapshot", "restore", repo+"latest", "--data-dir", dir, "--dry-run")
	expectRun(t, 5, "snapshot", "restore", repo+"latest", "--files-to", dir)
	expectRun(t, 5, "snapshot", "restore", repo, "--data-dir", dir)
	_, errs := expectRun(t, 5, "snapshot", "restore", repo+"latest", "--data-dir", dir, "--move-aside", "--yes", "--force")
	if _, err := os.Stat(dir); err == nil {
		t.Error("a refused restore has created its directory")
	}
	choices := printedRestores(errs)
	if len(choices) != len(marks) {
		t.Fatalf("want the choices %q:\n%s", marks, errs)
	}
	for i, choice := range choices { // the member of an earlier choice has never run, so its revision is not in the way
		expectRun(t, 0, choice...)
		wantMarkIn(t, dir, marks[i])
	}
}

func TestARestoreOfLatestLeavesTheChoiceAfterADeletion(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	g.save("full")
	g.run(0, "del", "", "--from-key", "--yes", "--force")
	empty := g.saveInTrouble("empty")
	wantChoices(t, g.repo, "full", "empty")
	wantMarkIn(t, g.repo+"latest", "empty")

	g.logAfter(empty)
	wantChoices(t, g.repo, "full", "archived", "empty")
}

// The backup from before a deletion lacks the writes that the archiver has stored until then.
func TestTheAdviceAfterADeletionLeadsToTheLastArchivedWrite(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	archive := func() { g.run(0, "snapshot", "archive", g.repo, "--once") }
	follow := func(code int, args ...string) {
		t.Helper()
		_, errs := expectRun(t, code, args...)
		search := regexp.MustCompile(`(?m)^\s+etcdkit (db history .*)$`).FindStringSubmatch(errs)
		if search == nil {
			t.Fatalf("%q does not lead to the change log:\n%s", args, errs)
		}
		_, errs = expectRun(t, 0, clitest.ShellWords(search[1])...)
		wantMarkIn(t, printedRestores(errs)[0][2], "archived")
	}
	restoreLatest := []string{"snapshot", "restore", g.repo + "latest", "--dry-run"}
	g.fill()
	archive()
	g.run(0, "put", "mark", "archived")
	g.run(0, "del", "", "--from-key", "--yes", "--force")
	archive()
	follow(5, restoreLatest...) // no backup shows the loss yet

	g.saveInTrouble("empty")
	follow(5, restoreLatest...)
	follow(3, "snapshot", "age", g.repo)
}

func TestARestoreOfLatestLeavesTheChoiceAboutTheChangeLog(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	base, _ := g.save("saved")
	g.logAfter(base)
	wantChoices(t, g.repo, "archived", "saved")
	expectRun(t, 0, "snapshot", "verify", g.repo+"latest", "--drill")

	g.save("newer")
	restoreOffline(t, g.repo+"latest")
}

func TestARestoreOfLatestLeavesTheChoiceAfterAnEmptyStart(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	base, _ := g.save("saved")
	g.logAfter(base)
	g.Members[0].Kill()
	if err := os.RemoveAll(g.Members[0].DataDir); err != nil {
		t.Fatal(err)
	}
	g.Start()
	empty := g.saveInTrouble("empty")
	wantChoices(t, g.repo, "archived", "empty")
	expectRun(t, 3, "snapshot", "verify", g.repo+empty.Name)
	expectRun(t, 0, "snapshot", "verify", g.repo+base.Name)
}

// startTwins starts two single members with one cluster ID, as the default settings give it.
func startTwins(t *testing.T, repo string) (a, b *generation) {
	t.Helper()
	const peer = "http://localhost:2380" // is only advertised
	start := func() *generation {
		flags := []string{"--initial-advertise-peer-urls", peer, "--initial-cluster", "m1=" + peer, "--initial-cluster-token", "etcd-cluster"}
		return &generation{Servers: etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: flags}), t: t, repo: repo}
	}
	a, b = start(), start()
	a.run(0, "put", "only-in-a", "x")
	b.fill()
	return a, b
}

func TestLatestIsAmbiguousWhileTwoClustersWithOneIDSave(t *testing.T) {
	t.Parallel()
	a, b := startTwins(t, t.TempDir()+"/")
	b.saveInTrouble("b")
	ofA := a.saveInTrouble("a")
	ofB := b.saveInTrouble("b") // has the higher revision, so no loss shows
	if ofA.ClusterID != ofB.ClusterID {
		t.Fatalf("the clusters have the IDs %s and %s", ofA.ClusterID, ofB.ClusterID)
	}
	wantChoices(t, a.repo, "b", "a")
	for _, command := range [][]string{{"snapshot", "age", a.repo}, {"snapshot", "verify", a.repo}, {"db", "get", a.repo + "latest", "mark"}} {
		if _, errs := expectRun(t, 4, command...); !strings.Contains(errs, "its own directory") {
			t.Errorf("%q does not say what to do: %s", command, errs)
		}
	}

	ofA = a.saveInTrouble("a")
	wantChoices(t, a.repo, "a", "b")
	expectRun(t, 0, "snapshot", "verify", a.repo+ofA.Name)

	b.saveInTrouble("b")
	_, errs := expectRun(t, 4, "snapshot", "age", a.repo)
	b.saveInTrouble("alone", strings.Fields(regexp.MustCompile(`--supersede \w+`).FindString(errs))...)
	expectRun(t, 0, "snapshot", "age", a.repo)
	wantMarkIn(t, a.repo+"latest", "alone")
}

func TestAClusterThatHasRunWithoutItsDiskIsNoSecondCluster(t *testing.T) {
	t.Parallel()
	g := startGeneration(t, t.TempDir()+"/")
	g.fill()
	g.save("before")
	m := g.Members[0]
	disk := m.DataDir + ".disk"
	m.Kill()
	if err := os.Rename(m.DataDir, disk); err != nil {
		t.Fatal(err)
	}
	g.Start()
	g.saveInTrouble("empty")
	m.Kill()
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(disk, m.DataDir); err != nil {
		t.Fatal(err)
	}
	g.Start()
	g.save("mounted")
	expectRun(t, 0, "snapshot", "age", g.repo)
	restoreOffline(t, g.repo+"latest")
}

func TestTheAmbiguityEndsWhenOneOfTheClustersStopsSaving(t *testing.T) {
	t.Parallel()
	a, b := startTwins(t, t.TempDir()+"/")
	for range 2 {
		a.saveInTrouble("a")
		b.saveInTrouble("b")
	}
	expectRun(t, 4, "snapshot", "age", a.repo)
	etcdtest.Until(t, "two missed saves", func(context.Context) bool {
		b.saveInTrouble("b")
		code, _, _ := clitest.Kit(t, "snapshot", "age", a.repo)
		return code == 0
	})
	wantMarkIn(t, a.repo+"latest", "b")
}
