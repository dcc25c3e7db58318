package commands_test

import (
	"context"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

func TestATimeoutNamesTheLostQuorum(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 2})
	cluster.Members[0].Stop()
	flags := " --command-timeout 500ms --endpoints " + strings.Join(cluster.Endpoints(), ",")
	for line, reads := range map[string]bool{"get a": true, "member list": true, "put a b": false} {
		etcdtest.Until(t, line+" names the lost quorum", func(context.Context) bool {
			code, _, stderr := run(t, strings.Fields("etcdkit "+line+flags)...)
			t.Log(stderr)
			return code == 1 && strings.Contains(stderr, "error: no quorum") && strings.Contains(stderr, "--consistency s") == reads
		})
	}
}
