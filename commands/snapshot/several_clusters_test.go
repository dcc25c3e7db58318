package snapshot_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// After a restore, a repository can contain two clusters. Each command then refuses to guess, and says how to name the
// newest one. What it says works for this very command.
func TestLongEachCommandSaysHowToNameAClusterAfterARestore(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	first := etcdtest.StartServers(t, etcdtest.ServerOptions{})
	dir := t.TempDir() + "/"
	repo := dir + "repo/"
	do := func(line string) (out, errs string) {
		t.Helper()
		code, out, errs := clitest.Kit(t, strings.Fields(line)...)
		if code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", line, code, out, errs)
		}
		return out, errs
	}
	archive := func(s *etcdtest.Servers) {
		t.Helper()
		client := etcdtest.Client(t, s.Endpoints()...)
		if _, err := client.Put(t.Context(), "/registry/namespaces/shop", `{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"shop"}}`); err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{"/registry/configmaps/shop/app", "/registry/configmaps/shop/other"} {
			if _, err := client.Put(t.Context(), key, strings.Replace(clitest.ConfigMap, "app", filepath.Base(key), 1)); err != nil {
				t.Fatal(err)
			}
			etcdtest.Until(t, "the archive of "+key, func(context.Context) bool { // a restored cluster has the lock of the old run for a while
				code, _, _ := clitest.Kit(t, "snapshot", "archive", repo, "--once", "--endpoints", s.Endpoints()[0])
				return code == 0
			})
		}
	}
	archive(first)
	second := etcdtest.NewServers(t, etcdtest.ServerOptions{})
	out, _ := do("snapshot restore " + repo + "@end --name " + second.Members[0].Name + " --initial-cluster " + second.InitialCluster() + " --data-dir " + second.Members[0].DataDir)
	next := regexp.MustCompile(`(?m)^ +etcdkit (snapshot age (.+/([0-9a-f]{16})/))$`).FindStringSubmatch(out)
	if next == nil || !strings.HasPrefix(next[2], repo) {
		t.Fatalf("the restore does not say what its backups are called:\n%s", out)
	}
	second.Start()
	archive(second)
	if out, _ := do(next[1]); strings.Contains(out, "newest backup: none") {
		t.Errorf("%s: %s", next[1], out)
	}

	command := regexp.MustCompile(`(?m)^  etcdkit (.*` + next[3] + `/.*)$`)
	restoreCommand := regexp.MustCompile(`(?m)^  etcdkit (snapshot restore .*` + next[3] + `/.*)$`)
	replace := regexp.MustCompile(`replace (\S+) by one of these(?s:.*?)\n  (\S+` + next[3] + `\S*)`)
	for _, line := range []string{
		"snapshot age REPO", "snapshot age REPO --max 1h", "snapshot verify REPO", "snapshot verify REPO --latest", "snapshot verify REPO/latest", "snapshot show REPO", "snapshot show REPO/latest",
		"snapshot copy REPO DIR/copy/ latest", "snapshot copy REPO/latest DIR/other/", "snapshot restore REPO --data-dir DIR/1", "snapshot restore REPO/latest --data-dir DIR/2",
		"snapshot restore REPO/@end --data-dir DIR/3", "snapshot restore REPO --to-revision end --data-dir DIR/4", "snapshot restore REPO/@end --dry-run --data-dir DIR/5",
		"db history REPO /registry/configmaps/shop/app", "db get REPO /registry/configmaps/shop/app", "db get REPO/@end /registry/configmaps/shop/app", "db keys REPO/latest", "db info REPO",
		"kube events -A --from REPO",
		"kube api-resources --from REPO",
		"kube describe configmaps -n shop --from REPO", "kube get configmaps -n shop --from REPO", "kube get configmaps -n shop --from REPO/@end", "kube history configmap app -n shop --from REPO", "kube diff REPO/@end REPO/@end",
		"kube extract DIR/objects -n shop --from REPO",
	} {
		if strings.HasPrefix(line, "kube ") {
			line += " --etcd-prefix /registry"
		}
		line = strings.NewReplacer("REPO/", repo, "REPO", repo, "DIR/", dir).Replace(line)
		code, out, errs := clitest.Kit(t, strings.Fields(line)...)
		if pasted := command.FindStringSubmatch(errs); code != 0 && pasted != nil {
			if code, _, errs := clitest.Kit(t, strings.Fields(pasted[1])...); code == 5 { // a restore of latest leaves the choice of the change log
				do(restoreCommand.FindStringSubmatch(errs)[1])
			} else if code != 0 {
				t.Errorf("%s: exit code %d\n%s", pasted[1], code, errs)
			}
			continue
		}
		found := replace.FindStringSubmatch(errs)
		if code == 0 || found == nil || !strings.Contains(found[2], next[3]) {
			t.Errorf("%s: exit code %d, want how to name the newest cluster, %s\n%s%s", line, code, next[3], out, errs)
			continue
		}
		words := strings.Fields(line)
		for i, word := range words {
			if word == found[1] {
				words[i] = found[2]
			}
		}
		if code, out, errs := clitest.Kit(t, words...); code != 0 {
			t.Errorf("%s: exit code %d\n%s%s", words, code, out, errs)
		}
	}
	for _, check := range []string{"age", "verify", "show"} { // the selected cluster counts, not the newest one
		if _, errs := do("snapshot " + check + " " + repo + " --endpoints " + first.Endpoints()[0]); !strings.Contains(errs, "connected to") || strings.Contains(errs, next[3]) {
			t.Errorf("%s did not use the old cluster: %s", check, errs)
		}
	}
	plan := "snapshot restore " + repo + "@end --dry-run --endpoints " + first.Endpoints()[0]
	if out, errs := do(plan); !strings.Contains(errs, "connected to") || strings.Contains(out, next[3]) {
		t.Errorf("restore did not use the old cluster: %s%s", out, errs)
	}
	first.Members[0].Kill() // the endpoint may now belong to the restored cluster
	if code, _, errs := clitest.Kit(t, strings.Fields(plan)...); code == 0 || !command.MatchString(errs) {
		t.Errorf("exit code %d, want a choice between both clusters:\n%s", code, errs)
	}
	testPlaces(t, repo, next[3], do)
}

// testPlaces runs the commands that accept a whole repository for one of its clusters.
func testPlaces(t *testing.T, repo, cluster string, do func(string) (string, string)) {
	t.Helper()
	folders, err := filepath.Glob(repo + "*")
	if err != nil || len(folders) != 2 {
		t.Fatalf("%q, %v; want two clusters", folders, err)
	}
	other := strings.Replace(strings.Join(folders, ""), repo+cluster, "", 1)[len(repo):]
	for _, line := range []string{
		"snapshot list REPO/ID/", "snapshot list REPO/ID", "snapshot prune REPO/ID/ --keep-last 1 --dry-run", "snapshot copy REPO/ID/ REPO/../all/ -w table", "snapshot verify REPO/ID/ --all", "snapshot verify REPO/ID/ --chain",
	} {
		if strings.HasPrefix(line, "kube ") {
			line += " --etcd-prefix /registry"
		}
		line = strings.NewReplacer("REPO/", repo, "ID", cluster).Replace(line)
		if out, errs := do(line); out == "" || strings.Contains(out, other) || strings.Contains(errs, "no backups") {
			t.Errorf("%s: want only cluster %s\n%s%s", line, cluster, out, errs)
		}
	}
	if code, _, errs := clitest.Kit(t, "snapshot", "age", repo+cluster, "--cluster-id", other); code != 2 || !strings.Contains(errs, "different clusters") {
		t.Errorf("two clusters in one command: exit code %d\n%s", code, errs)
	}
}
