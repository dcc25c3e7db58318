package health_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// In a pipe, a watched cluster gets one line with a time at each change. The other members are still checked after the
// death of the only one that the caller named.
func TestHealthWatchPrintsEachChangeInAPipe(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out clitest.LockedBuffer
	s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[2]}
	ended := make(chan clitest.Outcome)
	go func() {
		ended <- s.RunIn(ctx, &out, "health", "--sample", "0", "--max-latency", "1m", "--command-timeout", "1m", "--watch", "100ms")
	}()
	seen := func(state string) func(context.Context) bool {
		line := regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \w+ ` + state + `.*\n`)
		return func(context.Context) bool { return line.MatchString(out.String()) }
	}
	etcdtest.Until(t, "a healthy cluster", seen("HEALTHY"))
	servers.Members[2].Kill()
	etcdtest.Until(t, "the killed member", seen("DEGRADED: .*m3: no answer"))
	servers.Members[1].Kill()
	etcdtest.Until(t, "the lost quorum", seen("UNHEALTHY: .*quorum is lost: 1 of 3 voters answers"))
	servers.Members[0].Kill()
	etcdtest.Until(t, "the end of the last member", seen("UNKNOWN: 0 of 3 voters answer"))
	cancel()
	<-ended
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, line := range lines[1:] {
		if line[len("2026-12-21 18:46:53 UTC"):] == lines[i][len("2026-12-21 18:46:53 UTC"):] {
			t.Errorf("a line without a change: %s", line)
		}
	}
}
