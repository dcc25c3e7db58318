package health_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestAReplacementOutdatesOnlyTheContext(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Grows: true})
	old, endpoints := cluster.Members[2], strings.Join(cluster.Endpoints(), ",")
	config := "--config=" + filepath.Join(t.TempDir(), "config.yaml")
	run := func(line string) (int, string) {
		code, out, errs := clitest.Kit(t, append(strings.Fields(line), "--command-timeout=1m")...)
		return code, out + errs
	}
	succeed := func(line string) string {
		t.Helper()
		code, out := run(line)
		if code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
		return out
	}
	healthy := func() (out string) {
		etcdtest.Until(t, "a healthy cluster", func(context.Context) bool {
			_, out = run(config + " health --sample 0 --max-latency 1m")
			return strings.Contains(out, "\nHEALTHY: ")
		})
		return out
	}
	succeed(config + " config set-context prod --endpoints " + endpoints)
	succeed(config + " config use-context prod")

	spare := cluster.Join(t)
	replace := config + " member replace m3 --name m4 --peer-urls " + spare.PeerURL
	if _, out := run(replace + " --deadline 1ms"); strings.Contains(out, "set-context") {
		t.Errorf("the replacement is unfinished, but:\n%s", out)
	}
	spare.Start()
	replaced := succeed(replace)
	old.Kill()
	update := regexp.MustCompile(`etcdkit (.*config set-context prod --endpoints .*)`).FindStringSubmatch(replaced)
	if update == nil || !strings.Contains(update[1], spare.Endpoint) || strings.Contains(update[1], old.Endpoint) {
		t.Fatalf("no command that updates the context:\n%s", replaced)
	}
	if out := healthy(); !strings.Contains(out, update[0]) {
		t.Errorf("health does not say %q:\n%s", update[0], out)
	}
	succeed(update[1])
	if out := healthy(); strings.Contains(out, old.Endpoint) {
		t.Errorf("after the update:\n%s", out)
	}
}
