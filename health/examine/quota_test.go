package examine

import (
	"context"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// reader notes what a client has received.
type reader struct {
	ask.Client
	secrets, bytes int
}

func (r *reader) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	resp, err := r.Client.Get(ctx, key, opts...)
	if err != nil {
		return nil, err
	}
	for _, kv := range resp.Kvs {
		r.bytes += len(kv.Value)
		if len(kv.Value) > 0 && strings.Contains(string(kv.Key), "/secrets/") {
			r.secrets++
		}
	}
	return resp, nil
}

func TestLiveKeysAreMeasuredWithoutSecretsAndWithoutTheWholeFlood(t *testing.T) {
	t.Parallel()
	client := etcdtest.Client(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	const size, flood = 1000, 2000
	etcdtest.Fill(t, client, "/own/pods/shop/", 150, size)
	etcdtest.Fill(t, client, "/own/secrets/shop/", 120, size)
	etcdtest.Fill(t, client, "/own/widgets/shop/", flood, size)
	for name, tc := range map[string]struct {
		inUse             int64
		isLive, isHistory bool
		mostBytes         int
	}{
		"the flood":                {3 * flood * size / 2, true, false, 300 * size},
		"the Secrets may be large": {20 << 20, false, false, (150 + flood) * size},
		"the history":              {1 << 30, false, true, (150 + flood) * size},
	} {
		use, r := quotaUse{status: cluster.Status{InUseBytes: tc.inUse}}, &reader{Client: client}
		if err := use.readLiveKeys(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if use.isMostlyLive() != tc.isLive || use.isMostlyHistory() != tc.isHistory || use.secrets != 120 {
			t.Errorf("%s: got %+v", name, use)
		}
		if r.secrets > 0 || r.bytes > tc.mostBytes {
			t.Errorf("%s: read %d Secrets and %d bytes, want none and at most %d", name, r.secrets, r.bytes, tc.mostBytes)
		}
	}
}

// etcd counts the rest of a range for each page, and a cluster at its quota has no time for that.
func TestLiveKeysAreMeasuredInLinearTime(t *testing.T) {
	t.Parallel()
	client, cost := etcdtest.MeteredClient(t, etcdtest.Start(t, embedded.Options{}).Endpoints()...)
	const keys = 12_000
	etcdtest.Fill(t, client, "/flat/", keys, 1)
	use := quotaUse{status: cluster.Status{InUseBytes: 1 << 30}}
	err := use.readLiveKeys(t.Context(), client)
	if _, counted := cost.Take(); err != nil || use.liveBytes != int64(keys*(len("/flat/000000a")+keyOverhead)) || counted > 20*keys {
		t.Errorf("got %d bytes, %v; etcd counted %d keys", use.liveBytes, err, counted)
	}
}
