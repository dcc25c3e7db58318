package snapshot_test

import (
	"context"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// restoreInPlace restores a stopped member from its own data directory, and starts it.
func restoreInPlace(t *testing.T, s *etcdtest.Servers, flags ...string) *clientv3.Client {
	t.Helper()
	m := s.Members[0]
	expectRun(t, 0, append([]string{"snapshot", "restore", m.DataDir, "--data-dir", m.DataDir, "--move-aside", "--name", m.Name, "--initial-cluster", s.InitialCluster()}, flags...)...)
	m.Start()
	return etcdtest.Client(t, m.Endpoint)
}

func TestAStoppedMemberOverItsQuotaAcceptsWritesAgain(t *testing.T) {
	t.Parallel()
	s := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 1, Flags: []string{"--quota-backend-bytes=4194304"}})
	client := etcdtest.Client(t, s.Endpoints()...)
	must(client.Put(t.Context(), "/leased", "v", clientv3.WithLease(must(client.Grant(t.Context(), 3600))(t).ID)))(t)
	etcdtest.Until(t, "NOSPACE", func(ctx context.Context) bool {
		_, err := client.Put(ctx, "/busy", strings.Repeat("x", 300<<10))
		return etcd.Is(err, rpctypes.ErrNoSpace)
	})
	etcdtest.Until(t, "the alarm", func(ctx context.Context) bool { return len(must(client.AlarmList(ctx))(t).Alarms) > 0 })
	before := snapshottest.Everything(t, client)
	s.Members[0].Stop()

	if _, errs := expectRun(t, 0, "defrag", "--data-dir", s.Members[0].DataDir); !strings.Contains(errs, "are old revisions") || !strings.Contains(errs, "--compact") {
		t.Errorf("defrag says %q", errs)
	}
	plan := []string{"snapshot", "restore", s.Members[0].DataDir, "--dry-run", "--data-dir", "/d", "--initial-cluster", "a=http://a:1,b=http://b:1"}
	plain, _ := expectRun(t, 0, plan...)
	_, token, _ := strings.Cut(plain, "etcdkit-")
	if compact, _ := expectRun(t, 0, append(plan, "--compact")...); strings.Count(compact, "--compact") != 2 || strings.Contains(compact, token[:12]) {
		t.Errorf("want --compact for both members, and a token of its own:\n%s", compact)
	}

	client = restoreInPlace(t, s, "--compact")
	if after := snapshottest.Everything(t, client); len(after) != len(before) || after["/busy"] != before["/busy"] || after["/leased"] != before["/leased"] {
		t.Error("the keys differ")
	}
	if _, err := client.Put(t.Context(), "/busy", strings.Repeat("y", 1<<20)); err != nil {
		t.Error(err)
	}
}

func TestARestoreHelpsWithoutThePasswordOfRoot(t *testing.T) {
	t.Parallel()
	s := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 1, Flags: []string{"--bcrypt-cost=4"}})
	etcdtest.EnableAuth(t, etcdtest.Client(t, s.Endpoints()...), "lost")
	s.Members[0].Kill()
	client := restoreInPlace(t, s, "--disable-auth")
	must(client.UserChangePassword(t.Context(), "root", "new"))(t)
	must(client.AuthEnable(t.Context()))(t)
	if _, err := client.Authenticate(t.Context(), "root", "new"); err != nil {
		t.Error(err)
	}
}
