package health_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

func TestDisarmSaysThatTheDatabaseIsStillFull(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.StartServers(t, etcdtest.ServerOptions{Flags: []string{"--quota-backend-bytes=4194304", "--backend-batch-limit=1"}})
	client := etcdtest.Client(t, cluster.Endpoints()...)
	var err error
	for err == nil {
		_, err = client.Put(t.Context(), "a", strings.Repeat("x", 256<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatal(err)
	}
	disarm := []string{"alarm", "disarm", "--endpoints", cluster.Endpoints()[0], "--command-timeout", "1m"}

	code, stdout, stderr := clitest.Kit(t, disarm...)
	if code != 0 || !regexp.MustCompile(`^[0-9a-f]{16} NOSPACE\n$`).MatchString(stdout) {
		t.Errorf("exit code %d; the result for scripts is %q", code, stdout)
	}
	if !regexp.MustCompile(`^etcdkit: disarmed 1 alarm\n.*still uses \d+% of its quota.*\n  etcdkit .*alarm recover\n$`).MatchString(stderr) {
		t.Errorf("the messages are:\n%s", stderr)
	}
	code, stdout, stderr = clitest.Kit(t, disarm...)
	if code != 0 || stdout+stderr != "" {
		t.Errorf("without an alarm: exit code %d\n%s%s", code, stdout, stderr)
	}
}
