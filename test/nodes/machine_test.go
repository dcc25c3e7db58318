//go:build nodes

package nodes_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// patience is how long a command or a condition may take.
const patience = 6 * time.Minute

// machine is a shell of root on a machine of the rig.
type machine struct {
	t       *testing.T
	name    string
	session string // commands that run before all others, to set variables
}

// path returns where a file of the machine is on this system.
func (m *machine) path(name string) string { return inRig("nodes", m.name, "root", name) }

func (m *machine) write(name, content string) {
	m.t.Helper()
	must(m.t, os.WriteFile(m.path(name), []byte(content), 0o600))
}

// try runs commands up to the first that fails.
func (m *machine) try(commands string) (code int, out string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	// A list with && that fails does not end a shell with -e.
	cmd := exec.CommandContext(ctx, "./rig", "on", m.name, "bash", "-ec", m.session+strings.ReplaceAll(commands, " && ", "\n"))
	cmd.WaitDelay = 30 * time.Second
	raw, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), string(raw)
	}
	must(m.t, err)
	return 0, string(raw)
}

// run runs commands that must succeed, and print the given texts.
func (m *machine) run(commands string, texts ...string) string {
	m.t.Helper()
	return m.wantExit(0, commands, texts...)
}

func (m *machine) wantExit(want int, commands string, texts ...string) string {
	m.t.Helper()
	code, out := m.try(commands)
	if code != want {
		m.t.Fatalf("%s# %s\n%s\nexit code %d, want %d", m.name, commands, out, code, want)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			m.t.Fatalf("%s# %s\n%s\nwant %q in that output", m.name, commands, out, text)
		}
	}
	return strings.TrimSpace(out)
}

// await repeats commands until they succeed.
func (m *machine) await(commands string) string {
	m.t.Helper()
	for deadline := time.Now().Add(patience / 2); time.Now().Before(deadline); time.Sleep(time.Second) {
		if code, out := m.try(commands); code == 0 {
			return strings.TrimSpace(out)
		}
	}
	return m.run(commands)
}

// logState shows what runs on the machine, and the last lines of its services.
func (m *machine) logState() {
	_, out := m.try(`set +e; ps -eo etime,comm | grep -E 'etcd|kube'; journalctl -n 5 -o cat | cut -c-300
		for f in $(ls -t /var/log/containers/etcd-* 2>/dev/null | head -1); do tail -n 4 $f | cut -c-400; done`)
	m.t.Logf("the state of %s:\n%s", m.name, out)
}

// reboot cuts the power of the machine, and starts it again.
func (m *machine) reboot() {
	m.t.Helper()
	rig(m.t, "off", m.name)
	rig(m.t, "boot", m.name)
}
