package etcd

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// The first login fails, and the second one serves all requests that wait. The clock is simulated.
func TestSimultaneousRequestsShareALogin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var sent, failed atomic.Int32
		member := func(_ context.Context, _ string, _, reply any, _ *grpc.ClientConn, _ ...grpc.CallOption) error {
			time.Sleep(time.Second)
			n := sent.Add(1)
			if n == 1 {
				return context.DeadlineExceeded
			}
			reply.(*etcdserverpb.AuthenticateResponse).Token = fmt.Sprint(n)
			return nil
		}
		l := newSharedLogin()
		for _, want := range []string{"2", "3"} {
			var wg sync.WaitGroup
			for range 64 {
				wg.Go(func() {
					var reply etcdserverpb.AuthenticateResponse
					if l.unary(t.Context(), "", nil, &reply, nil, member) != nil || reply.GetToken() != want {
						failed.Add(1)
					}
				})
			}
			wg.Wait()
		}
		if sent.Load() != 3 || failed.Load() != 1 {
			t.Errorf("%d logins and %d failed requests, want 3 and 1", sent.Load(), failed.Load())
		}
	})
}
