package etcdlock_test

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// A client of several members can renew its lease through one of them, while its watch is on another one that is cut off.
func TestAWaitingProcessGetsTheLockWhileAMemberIsCutOff(t *testing.T) {
	t.Parallel()
	servers := etcdtest.StartServers(t, etcdtest.ServerOptions{Members: 3, Elections: true, PeerProxies: true})
	servers.Members[2].CutPeers()
	client := etcdtest.Client(t, servers.Endpoints()[:2]...)
	client.Watcher = etcdtest.Client(t, servers.Endpoints()[2]).Watcher
	var first *etcdlock.Lock
	etcdtest.Until(t, "a leader that grants the lock", func(ctx context.Context) bool {
		if err := etcdlock.ReleaseOwn(ctx, client, "lock", "first"); err == nil {
			first, _ = etcdlock.Try(ctx, client, "lock", "first", time.Minute)
		}
		return first != nil
	})
	acquired := make(chan error, 1)
	go func() {
		second, err := etcdlock.Wait(t.Context(), client, "lock", "second", time.Minute)
		if err == nil {
			err = second.Release(t.Context())
		}
		acquired <- err
	}()
	etcdtest.Until(t, "the second process in the queue", func(ctx context.Context) bool {
		queue, err := client.Get(ctx, "lock/", clientv3.WithPrefix())
		return err == nil && queue.Count == 2
	})
	if len(acquired) > 0 {
		t.Fatalf("the wait has ended while the lock was held: %v", <-acquired)
	}
	if err := first.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	etcdtest.Until(t, "the end of the wait", func(context.Context) bool { return len(acquired) > 0 })
	if err := <-acquired; err != nil {
		t.Error(err)
	}
}

// slowReads is a member whose linearizable reads take longer than the first poll waits.
type slowReads struct{ clientv3.KV }

func (s slowReads) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if err := sleep.For(ctx, 1500*time.Millisecond); err != nil {
		return nil, err
	}
	return s.KV.Get(ctx, key, opts...)
}

func TestAWaitingProcessGetsTheLockFromASlowMember(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()...)
	client.KV = slowReads{client.KV}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	lock, err := etcdlock.Wait(ctx, client, "lock", "only", time.Minute)
	if err == nil {
		err = lock.Release(ctx)
	}
	if err != nil {
		t.Error(err)
	}
}
