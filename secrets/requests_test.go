package secrets_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
)

// The proxy answers the reads of the Secrets only when those of all control planes have arrived.
func TestAScanReadsControlPlanesSideBySide(t *testing.T) {
	const planes = 5
	c := newCluster(t)
	opts := secrets.ClusterOptions{Places: []secrets.Place{secrets.Live}, Timeout: time.Minute}
	for i := range planes {
		opts.Prefixes = append(opts.Prefixes, fmt.Sprint("/plane-", i))
		c.put(opts.Prefixes[i]+"/secrets/ns/plain", inClear)
	}
	var reads atomic.Int32
	arrived := make(chan struct{})
	wait := func(ctx context.Context, call faultproxy.Call) error {
		var req pb.RangeRequest
		if err := proto.Unmarshal([]byte(call.Body), &req); err != nil || req.KeysOnly || req.CountOnly {
			return err
		}
		if reads.Add(1) == planes {
			close(arrived)
		}
		select {
		case <-arrived:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	client := etcdtest.Client(t, faultproxy.StartGRPC(t, c.Endpoints()[0], faultproxy.GRPCHooks{Before: wait}))
	report, err := secrets.ScanCluster(t.Context(), client, opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Findings) != planes {
		t.Errorf("want a Secret in each control plane: %+v", report.Findings)
	}
}
