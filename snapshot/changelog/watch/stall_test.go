package watch_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// observed is a client that counts what a Follower receives and asks. Its questions about leases fail.
type observed struct {
	*clientv3.Client
	received, reads, leases atomic.Int64 // received is the last revision from a watch
}

func (o *observed) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	o.reads.Add(1)
	return o.Client.Get(ctx, key, opts...)
}

func (o *observed) TimeToLive(context.Context, clientv3.LeaseID, ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	o.leases.Add(1)
	return nil, errors.New("no answer")
}

type observedStream struct {
	grpc.ClientStream
	received *atomic.Int64
}

func (s observedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if r, ok := m.(*etcdserverpb.WatchResponse); ok {
		for _, e := range r.GetEvents() {
			s.received.Store(e.GetKv().GetModRevision())
		}
	}
	return err
}

const stalledWrites = 30

// stallUpload follows a cluster, and makes changes with a lease during the first upload. It then calls during, stops the Follower,
// and lets the upload end. It returns the segments.
func stallUpload(t *testing.T, during func(*observed)) (o *observed, all []*changelog.Manifest) {
	t.Helper()
	endpoints := etcdtest.StartServers(t, etcdtest.ServerOptions{}).Endpoints()
	o = &observed{}
	observe := func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, cc, method, opts...)
		return observedStream{stream, &o.received}, err
	}
	o.Client = etcdtest.ClientOf(t, clientv3.Config{Endpoints: endpoints, DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(observe)}})
	_, at := begin(t, o.Client, snapshottest.Take(t, o.Client))
	etcdtest.Fill(t, o.Client, "first/", 1, 1)
	lease, err := o.Grant(t.Context(), 3600)
	fail(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	f := watch.Follower{Client: o, Now: time.Now, Interval: 500 * time.Millisecond}
	f.Store = func(_ context.Context, m *changelog.Manifest, _ []byte) error {
		all = append(all, m)
		if len(all) > 1 {
			return nil
		}
		for range stalledWrites {
			_, err := o.Put(ctx, "a", "b", clientv3.WithLease(lease.ID))
			fail(t, err)
		}
		etcdtest.Until(t, "the last change", func(context.Context) bool { return o.received.Load() == m.Last+stalledWrites })
		during(o)
		stop()
		return nil
	}
	_, err = f.Follow(ctx, at)
	fail(t, err)
	return o, all
}

// The cluster may be lost, so the waiting changes may be the only copy. They must not wait for it either.
func TestChangesThatWaitForAnUploadAreStoredAtTheEnd(t *testing.T) {
	t.Parallel()
	o, all := stallUpload(t, func(*observed) {})
	if got, want := all[len(all)-1].Last, o.received.Load(); got != want {
		t.Errorf("the log ends at revision %d, want %d", got, want)
	}
	if asked := o.leases.Load(); asked > o.reads.Load() {
		t.Errorf("%d failed questions about leases, want at most one after each read", asked)
	}
}

func TestChangesDuringAnUploadGetTheirTimes(t *testing.T) {
	t.Parallel()
	o, all := stallUpload(t, func(o *observed) {
		before := o.reads.Load()
		etcdtest.Until(t, "two reads during the upload", func(context.Context) bool { return o.reads.Load() >= before+2 })
	})
	if got, want := all[len(all)-1].LastMark, o.received.Load(); got == nil || got.Revision != want {
		t.Errorf("the last mark is %v, want one of revision %d", got, want)
	}
}
