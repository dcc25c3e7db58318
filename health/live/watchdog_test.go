package live

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
)

// pinged is a connection to a member that answers at once, or hangs.
type pinged struct {
	ask.Client
	hangs bool
}

func (pinged) Close() error { return nil }

func (p pinged) Status(ctx context.Context, _ string) (*clientv3.StatusResponse, error) {
	if p.hangs {
		<-ctx.Done()
	}
	return &clientv3.StatusResponse{Leader: 1}, ctx.Err()
}

// The first connection hangs. Unless a member owns the endpoint, the next one can lead to another member.
func TestOneConnectionThatHangsSilencesOnlyAMember(t *testing.T) {
	t.Parallel()
	const endpoint = "http://a:2379"
	for _, own := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var dials atomic.Int32
			w := &watchdog{least: time.Second, timeout: 5 * time.Second, pulses: map[string]*pulse{}}
			w.access.Dial = func(context.Context, string) (ask.Client, error) { return pinged{hangs: dials.Add(1) == 1}, nil }
			w.watchedAccess([]cluster.Member{{Endpoint: endpoint, ClientURLs: []string{endpoint}, Reachable: own}})
			if answered := w.ping(t.Context(), endpoint); answered == own {
				t.Errorf("a member owns the endpoint: %t; the ping was answered: %t", own, answered)
			}
		})
	}
}
