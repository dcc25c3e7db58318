//go:build nodes

package nodes_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Exit codes of etcdkit.
const (
	badVerdict = 3
	cannotTell = 4
	refused    = 5
)

// recovery is what an operator types after an accident. It logs each command with its output and its seconds.
type recovery struct {
	t        *testing.T
	commands int
	took     time.Duration
}

func beginRecovery(t *testing.T) *recovery {
	r := &recovery{t: t}
	t.Cleanup(func() { t.Logf("RECOVERY %s: commands: %d, seconds: %.0f", t.Name(), r.commands, r.took.Seconds()) })
	return r
}

// confirmed answers the question of each node command.
func confirmed(commands string) string {
	return regexp.MustCompile(`etcdkit node \w+`).ReplaceAllString(commands, "$0 --yes")
}

func (r *recovery) run(m *machine, commands string, texts ...string) string {
	r.t.Helper()
	return r.wantExit(0, m, commands, texts...)
}

func (r *recovery) wantExit(code int, m *machine, commands string, texts ...string) string {
	r.t.Helper()
	commands = strings.TrimSpace(commands)
	start := time.Now()
	out := m.wantExit(code, confirmed(commands), texts...)
	r.record(m, commands, out, time.Since(start))
	return out
}

func (r *recovery) record(m *machine, commands, out string, took time.Duration) {
	r.t.Helper()
	r.commands += strings.Count(commands, "\n") + 1
	r.took += took
	text := fmt.Sprintf("%s# %s (%.0f s)\n%s", m.name, strings.ReplaceAll(commands, "\n", "; "), took.Seconds(), out)
	r.t.Log(regexp.MustCompile(`(--token|--certificate-key) [\w.]+`).ReplaceAllString(text, "$1 ..."))
}

// advised returns the first command in an output that begins with a text.
func advised(t *testing.T, out, beginning string) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^\s*(` + regexp.QuoteMeta(beginning) + `.*)$`).FindStringSubmatch(strings.ReplaceAll(out, "\\\n", ""))
	if found == nil {
		t.Fatalf("no command begins with %q:\n%s", beginning, out)
	}
	return found[1]
}

// interrupt starts a node command, and sends it a signal as soon as a condition holds. The command must not succeed.
func (r *recovery) interrupt(m *machine, command, signal, condition string) {
	r.t.Helper()
	// By default, a command in the background ignores SIGINT.
	r.run(m, "env --default-signal "+strings.TrimSpace(command)+" & until "+condition+"; do kill -0 $!; sleep .05; done; kill -"+signal+" $!; ! wait $!")
}
