package health_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/healthtest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestALeaderHandsOverBeforeItIsRemoved(t *testing.T) {
	t.Parallel()
	cluster := healthtest.Start(t, 3, nil)
	leader := fmt.Sprint("m", healthtest.Leader(t, cluster)+1)
	remove := []string{"member", "remove", leader, "--yes", "--endpoints", strings.Join(cluster.Endpoints(), ",")}
	if code, out, errs := clitest.Kit(t, append(remove, "--dry-run")...); code != 0 || !strings.Contains(out, "hands over its leadership") {
		t.Errorf("dry run: exit code %d:\n%s%s", code, out, errs)
	}
	if code, out, errs := clitest.Kit(t, remove...); code != 0 || !strings.Contains(errs, "moved the leadership from "+leader) {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
}

func TestLongMaintenanceUsesTheGivenTimeout(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	cluster := etcdtest.Start(t, embedded.Options{Members: 1})
	proxy := faultproxy.NewTCP(t, strings.TrimPrefix(cluster.Endpoints()[0], "http://"))
	proxy.Set(faultproxy.Faults{ToClient: faultproxy.Flow{Delay: 2 * time.Second}})
	for _, line := range []string{"defrag-all", "alarm recover", "member replace m1 --name m2 --peer-urls http://127.0.0.1:1"} {
		code, out, errs := clitest.Kit(t, append(strings.Fields(line), "--dry-run", "--endpoints", proxy.Addr(), "--command-timeout", "1s")...)
		if code != 4 || !strings.Contains(errs, proxy.Addr()+": timed out") || !strings.Contains(errs, "--command-timeout") {
			t.Errorf("%s: exit code %d, want a timeout:\n%s%s", line, code, out, errs)
		}
	}
	if code, out, errs := clitest.Kit(t, "defrag-all", "--dry-run", "--endpoints", proxy.Addr(), "--command-timeout", "2m"); code != 0 {
		t.Errorf("with enough time: exit code %d:\n%s%s", code, out, errs)
	}
}

func TestLongWatchesOutlastARollingRestart(t *testing.T) {
	need.SecondTier(t)
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true, PeerProxies: true})
	client := etcdtest.Client(t, servers.Endpoints()...)
	write := func(key string) {
		etcdtest.Until(t, "a write", func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			_, err := client.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), "=", 0)).Then(clientv3.OpPut(key, "v")).Commit() // only once
			return err == nil
		})
	}
	var ledger strings.Builder
	record := func(name string) {
		for i := range 5 {
			key := fmt.Sprintf("/ledger/%s/%d", name, i)
			write(key)
			fmt.Fprintf(&ledger, "PUT\n%s\nv\n", key)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	outs := make([]*clitest.LockedBuffer, 10)
	for i := range outs {
		outs[i] = &clitest.LockedBuffer{}
		session := &clitest.Session{T: t, Endpoint: strings.Join(servers.Endpoints(), ",")}
		if i < 2*len(servers.Members) { // these must return to a member that has just started
			session.Endpoint = servers.Members[i/2].Endpoint
		}
		running.Go(func() {
			if got := session.RunIn(ctx, outs[i], "watch", "--prefix", "/ledger/", "--rev", "1"); ctx.Err() == nil {
				t.Errorf("watch %d has ended with exit code %d: %s", i, got.Code, got.Err)
			}
		})
	}
	awaitLedger := func(last string) {
		etcdtest.Until(t, "all watches to print "+last, func(context.Context) bool {
			return t.Failed() || !slices.ContainsFunc(outs, func(out *clitest.LockedBuffer) bool { return !strings.HasSuffix(out.String(), last+"/4\nv\n") })
		})
	}
	record("start")
	awaitLedger("start")
	// Whether a restart leaves a watch without a leader is a matter of chance. This makes it certain.
	first := servers.Members[0]
	plain := etcdtest.Client(t, first.Endpoint).Watch(clientv3.WithRequireLeader(clitest.Bounded(t)), "unused")
	first.CutPeers()
	if resp := <-plain; !errors.Is(resp.Err(), rpctypes.ErrNoLeader) {
		t.Fatalf("a plain watch has ended with %v, want no leader", resp.Err())
	}
	first.MendPeers()
	record("cut")
	awaitLedger("cut")
	for _, m := range servers.Members {
		m.Kill()
		record(m.Name + "-down")
		m.Start()
		record(m.Name + "-up")
		awaitLedger(m.Name + "-up")
	}
	for i, out := range outs {
		if out.String() != ledger.String() {
			t.Errorf("watch %d printed:\n%s\nwant:\n%s", i, out, &ledger)
		}
	}
}
