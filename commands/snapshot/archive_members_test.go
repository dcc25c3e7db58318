package snapshot_test

import (
	"context"
	"io"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// The unit file names one endpoint, and finds the other members with --cluster.
func TestLongAnArchiveOutlivesItsOnlyEndpoint(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	servers, repo := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true}), t.TempDir()+"/"
	args := []string{"etcdkit", "snapshot", "archive", repo, "--cluster", "--interval", "1s", "--endpoints", servers.Endpoints()[0]}
	env := clitest.NewEnv(t, args, io.Discard, io.Discard)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() { ended <- commands.Main(ctx, args, env) }()
	defer func() { stop(); <-ended }()
	client := etcdtest.Client(t, servers.Endpoints()[1:]...)
	archived := func(key string) {
		etcdtest.Until(t, key+" in the archive", func(ctx context.Context) bool {
			_, _ = client.Put(ctx, key, "v") // fails during an election
			code, _, _ := clitest.Kit(t, "db", "get", repo+"@end", key)
			return code == 0
		})
	}
	archived("before")
	servers.Members[0].Kill()
	etcdtest.Until(t, "the deletion of the lock", func(ctx context.Context) bool {
		_, err := client.Delete(ctx, watch.LockKey+"/", clientv3.WithPrefix())
		return err == nil
	})
	etcdtest.Until(t, "a new lock", func(ctx context.Context) bool {
		locks, err := client.Get(ctx, watch.LockKey+"/", clientv3.WithPrefix())
		return err == nil && locks.Count > 0
	})
	archived("after")
}

func TestARunningArchiveRefusesADateForItsLocks(t *testing.T) {
	t.Parallel()
	code, _, errs := clitest.Kit(t, "snapshot", "archive", "s3://b/", "--lock-until", "2999-01-01", "--endpoints", porttest.Reserve(t))
	if code != 2 || !strings.Contains(errs, "use a duration") {
		t.Errorf("exit code %d, want 2 and a next step:\n%s", code, errs)
	}
}
