//go:build full

package health_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

// Health refuses the step to 3.6 because the database has another list of
// members than the older store (etcd-io/etcd#19557). After the step etcd itself
// finds the same: its newest patches then bring both together.
func TestEtcdFindsWhatTheUpgradeWasRefusedFor(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Grows: true, Elections: true, Program: reference.Etcd3515, Flags: []string{"--snapshot-count=3"}})
	s := &clitest.Session{T: t, Endpoint: servers.Endpoints()[0]}
	m2 := servers.Join(t)
	now := filepath.Join(t.TempDir(), "now.db")
	ok := func(args ...string) {
		t.Helper()
		if got := s.Run(args...); got.Code != 0 {
			t.Fatalf("%q: %+v", args, got)
		}
	}
	ok("member", "add", "m2", "--peer-urls", m2.PeerURL)
	m2.Start()
	ok("member", "promote", m2.PeerURL, "--wait", "--yes")
	for i := range 12 { // the log must not hold the promotion any more
		ok("put", fmt.Sprint("k", i), "v")
	}
	ok("snapshot", "save", now)
	if got := s.Run("health", "--upgrade-to", "3.6", "--snapshot", now, "--max-latency", "1m"); got.Code != 3 || !strings.Contains(got.Out, "learner=true, but the member list has learner=false") {
		t.Errorf("exit %d: %s; want that the stores differ", got.Code, got.Out)
	}
	for _, m := range servers.Members {
		m.Stop()
		m.Use(reference.Etcd36)
	}
	for _, m := range servers.Members {
		m.Launch()
	}
	etcdtest.Until(t, "etcd to find the difference", func(context.Context) bool {
		return strings.Contains(servers.Members[0].Log(), "Syncing member in v3store")
	})
}
