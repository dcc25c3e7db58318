package health_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestTheFoundEtcdIsNamedOnlyInErrorsPlansAndWideOutput(t *testing.T) {
	t.Parallel()
	own := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Members[0]
	describe, command := commandsOn(t, own)
	describe(own.PeerURL)
	found := "etcdkit: found a packaged etcd on this node: " + own.Endpoint + "\n"
	for _, tc := range []struct {
		line        string
		code, notes int
	}{
		{"put a 1", 0, 0},
		{"member list", 0, 0},
		{"endpoint status -o json", 0, 0},
		{"snapshot save a.db", 0, 0},
		{"snapshot init repo --schedule off --dry-run", 0, 1},
		{"endpoint status -o wide", 0, 1},
		{"del a --dry-run", 0, 1},
		{"defrag-all --dry-run", 0, 1},
		{"alarm recover", 0, 1},
		{"lease revoke 1", 1, 1},
		{"lease revoke 1 --quiet", 1, 0},
		{"get a --rev 99 --debug", 1, 1},
		{"del a --from-key --yes", 0, 0},
	} {
		cmd := command(tc.line)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != tc.code || strings.Count(string(out), found) != tc.notes {
			t.Errorf("%s: exit code %d, want %d, and %d times %q:\n%s", tc.line, code, tc.code, tc.notes, found, out)
		}
	}

	if out, err := command("put /registry/namespaces/default {} --yes").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	term := pty.Start(t, 120, command("del / --prefix"))
	term.Wait("[y/N]")
	if !strings.HasPrefix(term.Text(), found) {
		t.Errorf("the question does not follow %q:\n%s", found, term.Text())
	}
	term.Type("n\n")
	if out := term.End(); strings.Count(out, found) != 1 {
		t.Errorf("the refusal repeats %q:\n%s", found, out)
	}
}
