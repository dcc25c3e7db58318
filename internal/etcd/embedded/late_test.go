package embedded_test

import (
	"context"
	"slices"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/need"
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

// A member that has applied its own removal serves for another second. A request in that time must get an answer, and must
// not end the others. The test removes the leader, because a follower can be cut off before it learns of its removal.
func TestLongRequestsWhileAMemberIsRemoved(t *testing.T) {
	need.SecondTier(t)
	cluster := etcdtest.Start(t, embedded.Options{Members: 3, Configure: etcdtest.Elections})
	leader := -1
	etcdtest.Until(t, "a leader", func(context.Context) bool {
		leader = slices.IndexFunc(cluster.Members, (*embedded.Member).IsLeader)
		return leader >= 0
	})
	removed := cluster.Members[leader]
	client := etcdtest.Client(t, removed.Endpoint())
	var asking sync.WaitGroup
	asking.Go(func() { askUntil(t.Context(), client, removed.Endpoint()) })
	t.Cleanup(asking.Wait)
	refused := make(chan error, 1)
	go func() {
		var err error
		for withoutRetries := pb.NewMaintenanceClient(client.ActiveConnection()); err == nil; {
			_, err = withoutRetries.Status(t.Context(), &pb.StatusRequest{})
		}
		refused <- err
	}()

	etcdtest.Until(t, "the member to stop after its removal", func(ctx context.Context) bool {
		_, _ = client.MemberRemove(ctx, removed.ID()) // a young cluster refuses it
		return cluster.Err() != nil || removed.WasRemoved(nil)
	})

	if err := cluster.Err(); err != nil {
		t.Fatal(err)
	}
	etcdtest.Until(t, "an answer to the last request", func(context.Context) bool { return len(refused) > 0 })
	if err := <-refused; status.Code(err) != codes.Unavailable {
		t.Errorf("%v, want the code Unavailable", err)
	}
}

// askUntil requests the status again and again until ctx ends.
func askUntil(ctx context.Context, client *clientv3.Client, endpoint string) {
	for ctx.Err() == nil {
		_, _ = client.Status(ctx, endpoint) // only a crash is a failure
	}
}
