package health_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// healthLine is a check that a busy machine passes.
const healthLine = "health --sample 0 --max-latency 1m --command-timeout 10s"

// commandsIn returns the lines of a terminal that are commands, as a person copies them.
func commandsIn(text string) []string {
	var all []string
	for _, m := range regexp.MustCompile(`(?m)^ +(etcdkit (?:.*\\\n)*.*?)\r?$`).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// paste runs a command line in the shell of a person who copied it.
func paste(t *testing.T, endpoints, dir, line string) (string, error) {
	t.Helper()
	shell := exec.CommandContext(clitest.Bounded(t), "sh", "-c", line)
	shell.Dir, shell.WaitDelay = dir, time.Minute // a child of a killed shell keeps its output open
	shell.Env = append(clitest.Program(t, "etcdkit", endpoints, "").Env, "PATH="+filepath.Dir(clitest.Installed(t, t.TempDir()))+":/usr/bin:/bin")
	out, err := shell.CombinedOutput()
	return string(out), err
}

// The advice of health works when it is printed: what it suggests is accepted by the cluster in
// exactly this state, and can be copied from a terminal of 80 columns.
func TestLongTheAdviceOfHealthWorksWhenItIsPrinted(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	endpoints := strings.Join(servers.Endpoints(), ",")

	servers.Members[1].Kill()
	var text string
	etcdtest.Until(t, "2 of 3 voters alive", func(context.Context) bool {
		text = pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoints, healthLine)).End()
		return strings.Contains(text, "on m2, start etcd") && strings.Contains(text, "DEGRADED")
	})
	replaced := false
	for _, line := range commandsIn(text) {
		if line == "etcdkit health" {
			continue // it is for the node of m2
		}
		replaced = replaced || strings.Contains(line, "member replace")
		if out, err := paste(t, endpoints, t.TempDir(), line+" --dry-run"); err != nil || strings.Contains(line, "endpoints") {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	if !replaced {
		t.Errorf("no command replaces the member:\n%s", text)
	}

	servers.Members[2].Kill()
	etcdtest.Until(t, "the lost quorum", func(context.Context) bool {
		text = pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoints, healthLine)).End()
		return strings.Contains(text, "UNHEALTHY")
	})
	for _, want := range []string{"critical quorum is lost: 1 of 3 voters answers, 2 are needed\n", "next: on m2, m3, start etcd"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	dir := t.TempDir()
	if out, err := paste(t, endpoints, dir, "etcdkit member remove m2 --command-timeout 10s"); err == nil || !strings.Contains(out, "quorum is lost: 1 of 3 voters answers") {
		t.Errorf("a change without quorum: %v\n%s", err, out)
	}
	const plan = "etcdkit snapshot restore DATADIR --dry-run --data-dir DATADIR"
	if got := commandsIn(text); !slices.Equal(got, []string{"etcdkit health", "etcdkit help recovery", plan}) {
		t.Errorf("commands %q, want only those that work without quorum", got)
	}
	survivor := servers.Members[0]
	survivor.Stop()
	if out, err := paste(t, "", dir, strings.ReplaceAll(plan, "DATADIR", survivor.DataDir)); err != nil || strings.Count(out, "etcdkit snapshot restore ") < 3 {
		t.Errorf("%s: %v\n%s", plan, err, out)
	}

	survivor.Launch()
	servers.Members[2].Start()
	etcdtest.Until(t, "quorum after the advice was followed", func(context.Context) bool {
		out, err := clitest.Program(t, "etcdkit", endpoints, healthLine).Output()
		return err == nil && strings.Contains(string(out), "DEGRADED")
	})
}

// The only member of a cluster is defragmented only after a question, however it is selected.
func TestDefragmentingTheOnlyMemberAsks(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()[0] // embedded servers would show each other's defragmentations
	for _, flags := range []string{"--all", "--members m1"} {
		term := pty.Start(t, 200, clitest.Program(t, "etcdkit", endpoint, "defrag-all "+flags))
		term.Wait("serves no requests")
		term.Type("n\r")
		if text := term.End(); strings.Contains(text, "defrag m1") {
			t.Errorf("%s: defragmented after no:\n%s", flags, text)
		}
	}
}

// The commands of top work on a cluster without Kubernetes, and save to the repository of the context.
func TestTheCommandsOfTopWorkWhenTheyArePasted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "config.yaml")
	config := fmt.Sprintf("contexts: {lab: {endpoints: [%q], repository: own}}\nrepositories: {own: {url: %s/own/}}",
		etcdtest.Start(t, embedded.Options{}).Endpoints()[0], dir)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	term := pty.Start(t, 300, clitest.Program(t, "etcdkit", "", "top --color never --context lab --config "+file))
	clitest.Shows(t, term, "1 of 1 voters alive")
	term.Type("kkka")
	clitest.Shows(t, term, "Enter runs the selected command")
	clitest.Shows(t, term, "show space used")
	clitest.Shows(t, term, "save a backup")
	etcdtest.Until(t, "the whole page", func(context.Context) bool { return !strings.Contains(strings.Join(term.Screen(), "\n"), "--+") })
	for _, m := range regexp.MustCompile(`(?:save a backup|show space used) +(.*)`).FindAllStringSubmatch(strings.Join(term.Screen(), "\n"), -1) {
		if out, err := paste(t, "", dir, m[1]); err != nil {
			t.Errorf("%s: %v\n%s", m[1], err, out)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "own")); err != nil {
		t.Errorf("no backup in the repository of the context: %v", err)
	}
}

// A member that is cut off sees the others as if they were paused.
func TestLongMembersThatMayWorkAreNotStopped(t *testing.T) {
	need.SecondTier(t)
	p := newPatient(t)
	for _, m := range p.Members[1:] {
		m.Pause()
		defer m.Resume()
	}
	p.finds("--command-timeout 2s", "quorum is lost, or the others are cut off from m1", "next: on m2, m3, find out whether etcd hangs", "!restore", "!stopped")
}
