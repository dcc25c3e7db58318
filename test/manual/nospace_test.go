package manual_test

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/guide"
)

func TestTheSampleOfARecoveryFromNospaceIsCurrent(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=16777216", "--backend-batch-limit=1"}})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	var err error
	for err == nil {
		_, err = client.Put(t.Context(), "/app/state", strings.Repeat("x", 256<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatal(err)
	}
	for _, line := range []string{"alarm recover --dry-run", "alarm recover"} {
		code, stdout, stderr := clitest.Kit(t, append(strings.Fields(line), "--endpoints", cluster.Endpoints()[0], "--command-timeout", "1m")...)
		if code != 0 {
			t.Fatalf("%s: exit code %d\n%s%s", line, code, stdout, stderr)
		}
		guide.Read(t, docs+"maintenance.md").Shows(line+"\n", stderr+stdout)
	}
}
