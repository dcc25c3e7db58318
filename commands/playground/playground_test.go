package playground_test

import (
	"net"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

func TestAPlaygroundListensOnTheGivenPort(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	_, port, err := net.SplitHostPort(porttest.Reserve(t))
	if err != nil {
		t.Fatal(err)
	}
	code, out, errs := clitest.Run(t, "etcdkit", "playground", "--port", port, "--", "sh", "-c", "echo $ETCDKIT_ENDPOINTS")
	if want := "http://127.0.0.1:" + port + "\n"; code != 0 || out != want {
		t.Errorf("exit code %d, %q, want 0 and %q;\n%s", code, out, want, errs)
	}
	_, port, _ = net.SplitHostPort(strings.TrimPrefix(etcdtest.Start(t, embedded.Options{}).Endpoints()[0], "http://"))
	code, _, errs = clitest.Run(t, "etcdkit", "playground", "--port", port, "--", "true")
	if code != 1 || !strings.Contains(errs, "address already in use") || !strings.Contains(errs, "select another port with --port") {
		t.Errorf("a port in use: exit code %d, want 1 and a hint;\n%s", code, errs)
	}
}
