package manual_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestTheCommandsOfTheRepositoryGuidesWork(t *testing.T) {
	t.Parallel()
	sh := newGuideShell(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}))
	for _, page := range []string{"stores.md", "retention.md", "reference/repositories.md"} {
		sh.Run(t, docs+page)
	}
}

// The backup from before an upgrade survives a prune, and the plain files are snapshots.
func TestTheGuideToSavingByHandWorks(t *testing.T) {
	t.Parallel()
	sh := newGuideShell(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}))
	run := func(line string) string {
		t.Helper()
		code, out := sh.Sh(t, line)
		if code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
		return out
	}
	config := sh.Dir + "/etc/config.yaml"
	run("etcdkit snapshot init " + sh.Dir + "/main/ --config " + config)
	sh.Env = append(sh.Env, "ETCDKIT_CONFIG="+config)
	const exampleID = "0d55f443"
	keptID := exampleID
	for _, c := range slices.Concat(clitest.GuideCommands(t, docs+"upgrade.md"), clitest.GuideCommands(t, docs+"backups.md#save-and-verify-by-hand")) {
		if strings.Contains(c.Line, "health") || !strings.Contains(c.Line, "snapshot") { // the steps of the upgrade have a test of their own
			continue
		}
		line := strings.ReplaceAll(c.Line, exampleID, keptID)
		if strings.Contains(line, "snapshot delete") {
			line += " --yes" // the reader confirms on a terminal
		}
		out := run(line)
		if strings.Contains(line, "--label") {
			keptID = strings.TrimPrefix(regexp.MustCompile(`ID [0-9a-f]{8}`).FindString(out), "ID ")
			run("etcdkit snapshot save @main && etcdkit snapshot prune " + sh.Dir + "/main/ --keep-last 1")
		}
	}
	if keptID == exampleID || strings.Contains(run("etcdkit snapshot list @main"), keptID) {
		t.Errorf("the guide did not save and then delete the backup %q", keptID)
	}
	run("etcdkit snapshot status now.db && etcdkit snapshot status etcd.db")
}

func TestTheDocumentedPolicyAllowsWhatBackupsNeed(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	block := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(read("../../docs/stores.md"))
	if block == nil {
		t.Fatal("the guide has no policy")
	}
	var policy struct {
		Statement []struct {
			Effect, Resource string
			Action           []string
		}
	}
	if err := json.Unmarshal([]byte(block[1]), &policy); err != nil {
		t.Fatal(err)
	}
	var allowed []string
	for _, s := range policy.Statement {
		allowed = append(allowed, s.Action...)
	}
	var needed []string
	permission := regexp.MustCompile("`(s3:[A-Za-z]+)`")
	for row := range strings.Lines(read("../../docs/reference/repositories.md")) {
		if strings.HasPrefix(row, "| `s3:") && !strings.Contains(row, "`--lock-until`") && !strings.Contains(row, "optional") {
			for _, name := range permission.FindAllStringSubmatch(row, -1) {
				needed = append(needed, name[1])
			}
		}
	}
	slices.Sort(allowed)
	slices.Sort(needed)
	if len(needed) == 0 || !slices.Equal(allowed, needed) {
		t.Errorf("the policy allows %q; the table says that backups need %q", allowed, needed)
	}
}
