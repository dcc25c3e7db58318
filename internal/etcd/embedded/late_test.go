package embedded_test

import (
	"context"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
)

// A request that arrives while a member stops must not end the process. Without the
// protection, this crashes within a few rounds.
func TestRequestsWhileAMemberStops(t *testing.T) {
	cluster := etcdtest.Start(t, embedded.Options{})
	member := cluster.Members[0]
	client := etcdtest.Client(t, member.Endpoint())
	for range 10 {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() { askUntil(ctx, client, member.Endpoint()) })
		}
		etcdtest.Until(t, "the member to answer", func(ctx context.Context) bool {
			_, err := client.Status(ctx, member.Endpoint())
			return err == nil
		})
		member.Stop()
		cancel()
		wg.Wait()
		if err := member.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// askUntil requests the status again and again until ctx ends.
func askUntil(ctx context.Context, client *clientv3.Client, endpoint string) {
	for ctx.Err() == nil {
		_, _ = client.Status(ctx, endpoint) // only a crash is a failure
	}
}
