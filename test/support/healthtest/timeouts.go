package healthtest

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// Patient returns the context of the test, in which each request of a maintenance may take a minute.
func Patient(t *testing.T) context.Context {
	return etcd.WithGivenTimeout(t.Context(), time.Minute)
}

// WithoutQuorum returns the access to a cluster that has lost quorum. The requests that need quorum time out after a
// moment, while the others keep their time.
func WithoutQuorum(access ask.Access) ask.Access {
	lost := make(chan struct{})
	close(lost)
	return doom(access, doomed{from: lost})
}

// UntilDead returns an access whose requests keep their time until dead is closed. Then they time out after a moment,
// also those that are under way.
func UntilDead(access ask.Access, dead <-chan struct{}) ask.Access {
	return doom(access, doomed{from: dead, all: true})
}

func doom(access ask.Access, like doomed) ask.Access {
	dial := access.Dial
	access.Dial = func(ctx context.Context, endpoint string) (ask.Client, error) {
		client, err := dial(ctx, endpoint)
		if err != nil {
			return nil, err
		}
		return doomed{client, like.from, like.all}, nil
	}
	return access
}

// doomed is a client that waits only briefly for requests that cannot succeed.
type doomed struct {
	ask.Client
	from <-chan struct{} // closed when they no longer can
	all  bool            // otherwise, only those that need quorum
}

// bound returns the context of a request, and the function that ends it.
func (d doomed) bound(ctx context.Context, needsQuorum bool) (context.Context, func()) {
	const moment = 200 * time.Millisecond
	if !needsQuorum && !d.all {
		return ctx, func() {}
	}
	ctx, expire := etcdtest.Expiring(ctx)
	go func() {
		select {
		case <-d.from:
			time.AfterFunc(moment, expire)
		case <-ctx.Done():
		}
	}()
	return ctx, expire
}

func (d doomed) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, end := d.bound(ctx, !clientv3.OpGet(key, opts...).IsSerializable())
	defer end()
	return d.Client.Get(ctx, key, opts...)
}

func (d doomed) MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	ctx, end := d.bound(ctx, !clientv3.OpGet("", opts...).IsSerializable())
	defer end()
	return d.Client.MemberList(ctx, opts...)
}

func (d doomed) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	ctx, end := d.bound(ctx, false)
	defer end()
	return d.Client.Status(ctx, endpoint)
}

func (d doomed) HashKV(ctx context.Context, endpoint string, revision int64) (*clientv3.HashKVResponse, error) {
	ctx, end := d.bound(ctx, false)
	defer end()
	return d.Client.HashKV(ctx, endpoint, revision)
}

func (d doomed) AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error) {
	ctx, end := d.bound(ctx, true)
	defer end()
	return d.Client.AlarmList(ctx)
}
