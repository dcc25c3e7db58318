package live_test

import (
	"context"
	"testing"

	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
)

// The commands that a live view offers must then use other endpoints than the given one.
func TestACheckKnowsThatTheGivenMemberHasLeft(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true})
	given, other := servers.Endpoints()[0], servers.Endpoints()[1]
	m := &live.Monitor{Access: healthtest.Access(), Endpoints: []string{given}, Options: patient}
	awaitAnswers(t, m, 3)
	status, err := etcdtest.Client(t, given).Status(t.Context(), given)
	if err != nil {
		t.Fatal(err)
	}
	servers.Members[0].Kill()
	if tick, err := m.Measure(t.Context()); err != nil || tick.HasLeft(given) {
		t.Fatalf("a member that is only down has left: %v", err)
	}
	client := etcdtest.Client(t, other)
	etcdtest.Until(t, "the removal", func(ctx context.Context) bool {
		_, _ = client.MemberRemove(ctx, status.Header.GetMemberId()) // the list shows the result
		tick, err := m.Measure(ctx)
		return err == nil && tick.HasLeft(given) && !tick.HasLeft(other)
	})
}
