package commands_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/pty"
)

// The commands use the context and the password with which top has started, although the file now selects another cluster.
func TestTopRunsCommandsOnTheClusterThatItShows(t *testing.T) {
	t.Parallel()
	dir, endpoint := t.TempDir(), etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	etcdtest.EnableAuth(t, etcdtest.Client(t, endpoint), "hunter2")
	file := filepath.Join(dir, "config.yaml")
	selects := func(endpoint string) {
		if err := os.WriteFile(file, fmt.Appendf(nil, "context: a\ncontexts: {a: {endpoints: [%q], user: root}}", endpoint), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	selects(endpoint)
	cmd := program(t, "etcdkit", "", "top --bandwidth 1MB --config "+file)
	cmd.Dir = dir
	term := pty.Start(t, 120, cmd)
	term.Wait("Password")
	term.Type("hunter2\n")
	shows(t, term, "1 of 1 voter")
	selects(etcdtest.ReservePort(t))
	for _, step := range [][2]string{
		{"B", "y run"}, {"y", "Command  done in"}, {"\r", "1 Overview"},
		{"\x1b[HD", "y run"}, {"y", "Continue? [y/N] _"}, {"y\r", "Command  done in"}, {"", "ok     defrag"},
	} {
		term.Type(step[0])
		shows(t, term, step[1])
	}
	term.Type("q")
	term.End()
	saved, _ := filepath.Glob(filepath.Join(dir, "backups", "*", "*.json"))
	if err := cmd.Wait(); err != nil || len(saved) == 0 || strings.Contains(term.Raw(), "hunter2") {
		t.Errorf("saved %q, %v; or the password was shown", saved, err)
	}
}

func TestTopListsObjectsWithoutQuorum(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2})
	if _, err := etcdtest.Client(t, servers.Endpoints()[0]).Put(t.Context(), "/registry/configmaps/shop/a", `{"kind":"ConfigMap","apiVersion":"v1"}`); err != nil {
		t.Fatal(err)
	}
	term := pty.Start(t, 100, program(t, "etcdkit", servers.Endpoints()[0], "top --interval 500ms --command-timeout 2s"))
	shows(t, term, "2 of 2 voters alive")
	servers.Members[1].Kill()
	for _, step := range [][2]string{{"", "quorum is lost"}, {":cm\r", "configmaps  1 object"}, {"", "It may be outdated"}, {"y", "kind: ConfigMap"}} {
		term.Type(step[0])
		shows(t, term, step[1])
	}
}
