package manual_test

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestLongMigrateReadsTheRequestsOf35(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	m := etcdtest.StartServers(t, etcdtest.ServerOptions{Program: reference.Etcd35}).Members[0]
	m.Stop()
	m.Use(reference.Etcd36)
	m.Start()
	s := &clitest.Session{T: t, Endpoint: m.Endpoint}
	s.Run("put", "apples", "red")
	etcdtest.AwaitStorageVersion(t, etcdtest.Client(t, m.Endpoint), "3.6.0")
	m.Stop()
	if code, out, errs := clitest.Kit(t, "migrate", "--data-dir", m.DataDir, "--target-version", "3.7", "--force"); code != 0 || !strings.Contains(out, "from 3.6 to 3.7") {
		t.Fatalf("exit code %d:\n%s%s", code, out, errs)
	}
	m.Use(reference.Etcd37)
	m.Start()
	if got := s.Run("get", "apples"); !strings.Contains(got.Out, "red") {
		t.Errorf("got %+v", got)
	}
}
