package top_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/porttest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// confirm types keys that open the question of a command, and answers it.
func confirm(t *testing.T, term *pty.Terminal, keys string) {
	t.Helper()
	term.Type(keys)
	clitest.Shows(t, term, "y run")
	time.Sleep(time.Second) // top ignores an earlier answer
	term.Type("y")
}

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
	cmd := clitest.Program(t, "etcdkit", "", "top --bandwidth 1MB --no-journal --config "+file)
	cmd.Dir, cmd.Env = dir, append(cmd.Env, "XDG_STATE_HOME="+dir)
	term := pty.Start(t, 120, cmd)
	term.Wait("Password")
	term.Type("hunter2\n")
	clitest.Shows(t, term, "1 of 1 voter")
	selects(porttest.Reserve(t))
	confirm(t, term, "B")
	clitest.Shows(t, term, "Command  done in")
	confirm(t, term, "\r\x1b[HD")
	clitest.Shows(t, term, "Continue? [y/N] _")
	term.Type("y\r")
	clitest.Shows(t, term, "ok     defrag")
	clitest.Shows(t, term, "Command  done in")
	term.Type("q")
	term.End()
	saved, _ := filepath.Glob(filepath.Join(dir, "backups", "*", "*.json"))
	if err := cmd.Wait(); err != nil || len(saved) == 0 || strings.Contains(term.Raw(), "hunter2") {
		t.Errorf("saved %q, %v; or the password was shown", saved, err)
	}
	if journals, _ := filepath.Glob(filepath.Join(dir, "etcdkit", "journal*")); len(journals) > 0 {
		t.Errorf("wrote %q despite --no-journal", journals)
	}
}

func TestTopListsObjectsWithoutQuorum(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 2, Elections: true})
	if _, err := etcdtest.Client(t, servers.Endpoints()[0]).Put(t.Context(), "/registry/configmaps/shop/a", `{"kind":"ConfigMap","apiVersion":"v1"}`); err != nil {
		t.Fatal(err)
	}
	term := pty.Start(t, 100, clitest.Program(t, "etcdkit", servers.Endpoints()[0], "top --interval 500ms --command-timeout 1m --etcd-prefix /registry"))
	clitest.Shows(t, term, "2 of 2 voters alive")
	servers.Members[1].Kill()
	for _, step := range [][2]string{{"", "quorum is lost"}, {":cm\r", "configmaps  1 object"}, {"", "It may be outdated"}, {"y", "kind: ConfigMap"}} {
		term.Type(step[0])
		clitest.Shows(t, term, step[1])
	}
}

// Behind a connection that hangs, the terminal accepts no output.
func TestASignalEndsTopAndItsCommandOnATerminalThatHangs(t *testing.T) {
	t.Parallel()
	cmd := clitest.Program(t, "etcdkit", etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "top --bandwidth 1MB --interval 500ms")
	term := pty.Start(t, 120, cmd)
	clitest.Shows(t, term, "1 of 1 voter")
	confirm(t, term, "\x1b[HD")
	clitest.Shows(t, term, "Continue? [y/N] _")
	tty, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/1", cmd.Process.Pid), os.O_WRONLY|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	if err := errors.Join(unix.IoctlSetInt(int(tty.Fd()), unix.TCXONC, unix.TCOOFF), cmd.Process.Signal(unix.SIGTERM)); err != nil {
		t.Fatal(err)
	}
	killer := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	defer killer.Stop()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 143 {
		t.Errorf("%v, want exit code 143", err)
	}
}
