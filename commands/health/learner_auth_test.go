package health_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A learner refuses logins, but it is alive.
func TestALearnerIsPromotedWithAPassword(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true})
	endpoint := servers.Endpoints()[0]
	client, learner := etcdtest.Client(t, endpoint), servers.Join(t)
	added, err := client.MemberAddAsLearner(t.Context(), []string{learner.PeerURL})
	if err != nil {
		t.Fatal(err)
	}
	learner.Start()
	etcdtest.EnableAuth(t, client, "secret")
	if _, out, errs := clitest.Kit(t, "health", "--endpoints", endpoint); !strings.Contains(out, "--user") {
		t.Errorf("without a user, want a next step:\n%s%s", out, errs)
	}
	if code, out, errs := clitest.Kit(t, "member", "promote", fmt.Sprintf("%x", added.Member.ID), "--wait", "--user", "root:secret", "--endpoints", endpoint); code != 0 {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
}
