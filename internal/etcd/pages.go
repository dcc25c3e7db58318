package etcd

import (
	"context"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// pages reads the rest page by page, always one page ahead: the server reads the
// next page while the current one is printed.
func (r *reading) pages(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	pages := make(chan []*mvccpb.KeyValue)
	fetched := make(chan error, 1)
	go func() {
		defer close(pages)
		fetched <- r.fetch(ctx, pages)
	}()
	var failed error
	for kvs := range pages {
		if failed != nil {
			continue // drain until fetch has stopped
		}
		failed = r.sink.Pairs(kvs)
		if failed != nil {
			cancel()
		}
	}
	cancel()
	if err := <-fetched; failed == nil {
		return err
	}
	return &sinkError{failed}
}

// fetch requests one page after the other and sends them to pages.
func (r *reading) fetch(ctx context.Context, pages chan<- []*mvccpb.KeyValue) error {
	r.dog.pause() // each page has its own timeout
	pager := &Pager{From: string(r.req.Key), End: string(r.req.RangeEnd), total: r.left, left: r.left, size: r.size}
	for r.left > 0 {
		pager.size.maxBytes = int64(r.maxPageBytes())
		resp, err := pager.Next(func(from, end string, limit int64) (*clientv3.GetResponse, error) {
			req, maxBytes := proto.CloneOf(r.req), int(pager.size.maxBytes)
			req.Key, req.RangeEnd, req.Limit = []byte(from), []byte(end), limit
			if limit == 1 { // a single pair may have any size
				maxBytes = math.MaxInt32
			}
			resp, err := r.page(ctx, req, maxBytes)
			return (*clientv3.GetResponse)(resp), err
		})
		if err != nil || len(resp.Kvs) == 0 {
			return err
		}
		r.advance(resp.Kvs)
		select {
		case pages <- resp.Kvs:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// maxPageBytes returns the size of the largest page that is accepted now.
func (r *reading) maxPageBytes() int {
	limit := maxPageBytes
	if r.IsAhead != nil && r.IsAhead() {
		limit /= ReadsAtOnce
	}
	if r.MaxRecvBytes > 0 {
		limit = min(limit, r.MaxRecvBytes)
	}
	return limit
}

// errSlowPage means that a page was still on its way at the timeout.
var errSlowPage = fmt.Errorf("%w", context.DeadlineExceeded)

// page sends a request, and repeats it until a member has the revision. The client asks its endpoints in turn.
func (r *reading) page(ctx context.Context, req *pb.RangeRequest, maxBytes int) (*pb.RangeResponse, error) {
	bounded, dog := watch(ctx, r.Timeout)
	defer dog.stop()
	opts := []grpc.CallOption{grpc.WaitForReady(true), recvLimit(maxBytes, r.MaxRecvBytes)}
	if r.last != nil {
		opts = append(opts, unlimited())
	}
	endpoints := max(len(r.Client.Endpoints()), 1)
	for asked := 1; ; asked++ {
		var header metadata.MD
		resp, err := r.kv.Range(bounded, req, append(opts, grpc.Header(&header))...)
		switch {
		case err != nil && bounded.Err() != nil && ctx.Err() == nil && len(header) > 0:
			return nil, errSlowPage
		case err != nil && bounded.Err() != nil:
			return nil, bounded.Err()
		case asked < endpoints && (r.behind(err) || r.outrun(err)):
			continue
		case !r.behind(err):
			return resp, err
		}
		if err := sleep.For(bounded, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
