package health_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/pty"
)

func TestHealthWatchOpensTopUnlessTopLacksAFlag(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for line, want := range map[string]string{
		"health --watch":             "1 Overview",
		"health --watch --max-lag 7": ", every 5 s   q quit",
		"health --watch -o wide":     ", every 5 s   q quit",
	} {
		term := pty.Start(t, 80, clitest.Program(t, "etcdkit", endpoint, line))
		clitest.Shows(t, term, want)
		term.Type("q")
		term.End()
	}
}

// With flags that top lacks, health --watch has a page of its own, and what stood there before is
// there again afterwards.
func TestHealthWatchHasAPageOfItsOwn(t *testing.T) {
	t.Parallel()
	endpoint := etcdtest.Start(t, embedded.Options{}).Endpoints()[0]
	for key, code := range map[string]int{"q": 0, "\x03": 130} {
		cmd := clitest.Program(t, "etcdkit", endpoint, "health --sample 0 --max-latency 1m --watch 100ms") // the interval may also follow a space
		term := pty.Start(t, 80, cmd)
		clitest.Shows(t, term, ", every 100 ms   q quit")
		clitest.Shows(t, term, "1 of 1 voters alive")
		term.Type("\f") // Ctrl-L
		etcdtest.Until(t, "a new page", func(context.Context) bool { return strings.Count(term.Raw(), "\x1b[2J") > 2 })
		term.Type(key)
		term.End()
		_ = cmd.Wait()
		raw := term.Raw()
		if got := cmd.ProcessState.ExitCode(); got != code || strings.Contains(raw, "error") {
			t.Errorf("%q: exit code %d, want %d:\n%s", key, got, code, term.Text())
		}
		if opened, closed := strings.Index(raw, "\x1b[?1049h"), strings.Index(raw, "\x1b[?1049l"); opened < 0 || closed < opened || opened > strings.Index(raw, "HEALTHY") {
			t.Errorf("%q: the page was opened at %d and closed at %d: %q", key, opened, closed, raw)
		}
	}
}

// withHungMember returns the endpoints of a member that works and of one that hangs, once the cluster has a leader.
func withHungMember(t *testing.T) (working, hung string) {
	t.Helper()
	// The hung member is to be the only fault. On a busy machine, the others would also count slow requests.
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true, Flags: []string{"--warning-apply-duration=1h"}})
	servers.Members[2].Pause()
	for _, endpoint := range servers.Endpoints()[:2] {
		client := etcdtest.Client(t, endpoint)
		etcdtest.Until(t, "a read with quorum", func(ctx context.Context) bool {
			_, err := client.Get(ctx, "a")
			return err == nil
		})
	}
	return servers.Endpoints()[0], servers.Endpoints()[2]
}

func TestHealthWatchDoesNotWaitForAHungMember(t *testing.T) {
	t.Parallel()
	working, hung := withHungMember(t)
	watch := pty.Start(t, 200, clitest.Program(t, "etcdkit", working, "health --sample 1ms --max-latency 1m --command-timeout 1m --watch 100ms"))
	clitest.Shows(t, watch, hung+" does not respond") // a check that waits for the timeout has other words
	clitest.Shows(t, watch, etcd.HungNext)
	clitest.Shows(t, watch, "DEGRADED")
	watch.Type("q")
}

// A single check waits for the hung member until a real timeout.
func TestLongHealthOfAHungMemberFitsTheScreen(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	working, _ := withHungMember(t)
	const room = 24 - 2 - 3 // without two prompts, and the news of an election
	once := pty.Start(t, 80, clitest.Program(t, "etcdkit", working, "health --sample 1ms --max-latency 1m --command-timeout 10s")).End()
	if strings.Count(once, "\n") > room || !hasAll(once, []string{"DEGRADED", "2 of 3 voters alive", "next: " + etcd.HungNext}) {
		t.Errorf("want at most %d lines, with the advice of the live views:\n%s", room, once)
	}
}

func TestLongAdviceAvoidsAnEndpointThatHasDied(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	cluster := etcdtest.Start(t, embedded.Options{Members: 3, Configure: etcdtest.Elections})
	given := cluster.Endpoints()[0]
	watch := pty.Start(t, 300, clitest.Program(t, "etcdkit", "", "health --sample 0 --max-latency 1m --watch 100ms --endpoints "+given))
	clitest.Shows(t, watch, "3 of 3 voters alive")
	cluster.Members[0].Stop()
	clitest.Shows(t, watch, "member replace")
	if named := clitest.Found(t, watch, `--endpoints=(\S+) member replace`); strings.Contains(named, given) {
		t.Errorf("the advice connects to the dead member: %s", named)
	}
}
