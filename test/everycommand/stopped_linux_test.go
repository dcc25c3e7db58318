package everycommand_test

import (
	"os/exec"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

// kill %1 continues a stopped job in the background, where a use of the terminal would stop it again.
func TestKillEndsAStoppedCommand(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for line, ready := range map[string]string{
		"top":                        "1 of 1 voter",
		"health --watch --max-lag 7": "q quit",
		"txn -i":                     "> ",
		"put key":                    "Ctrl-D",
		"get key --user root":        "assword",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			const script = `set -m; "$0" $1; kill %1; bg; wait %1; echo "code $?"`
			shell := exec.CommandContext(t.Context(), "sh", "-c", script, clitest.Installed(t, t.TempDir()), line)
			shell.Env = append(clitest.Program(t, "etcdkit", endpoint, "").Env, "PATH=/usr/bin:/bin")
			term := pty.Start(t, 80, shell)
			term.Wait(ready)
			term.Type("\x1a")
			term.Wait("code ")
			if code := clitest.Found(t, term, `code (\d+)`); code != "143" {
				t.Errorf("exit code %s, want 143:\n%s", code, term.Text())
			}
		})
	}
}

// A prompt that a signal ends discards its input.
func TestAHalfTypedPasswordNeverReachesTheShell(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for _, line := range []string{"get key --user root", "user add new"} {
		const script = `sh -c 'echo "pid $$"; exec "$0" $1' "$0" "$1"; echo ended; read rest; echo "the shell got [$rest]"`
		shell := exec.CommandContext(t.Context(), "sh", "-c", script, clitest.Installed(t, t.TempDir()), line)
		shell.Env = append(clitest.Program(t, "etcdkit", endpoint, "").Env, "PATH=/usr/bin:/bin")
		term := pty.Start(t, 80, shell)
		term.Wait("assword")
		term.Type("hunter")
		if err := exec.CommandContext(t.Context(), "sh", "-c", "kill "+clitest.Found(t, term, `pid (\d+)`)).Run(); err != nil {
			t.Fatal(err)
		}
		term.Wait("ended")
		term.Type("\r")
		term.Wait("the shell got []")
	}
}
