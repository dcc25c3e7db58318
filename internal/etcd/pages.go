package etcd

import (
	"bytes"
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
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
	size := r.pageSize(headPairs)
	w := newWindow(r.req.RangeEnd, r.first, r.last)
	for r.left > 0 {
		limit, end := min(size, r.left), w.next(r.req.Key)
		if r.req.Limit == 0 && r.left <= fewKeys {
			end = w.end
		}
		resp, err := r.page(ctx, limit, end, size)
		if err != nil {
			return err
		}
		if resp == nil { // it was too large
			size = max(size/8, 1)
			continue
		}
		if len(resp.Kvs) > 0 && bytes.Compare(resp.Kvs[0].Key, r.req.Key) < 0 {
			return errOutsideRange
		}
		r.advance(resp.Kvs)
		r.dog.pause() // a slow consumer of the output must not count as a silent server
		select {
		case pages <- resp.Kvs:
			r.dog.pat()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if !resp.More {
			if bytes.Equal(end, w.end) {
				return nil
			}
			r.req.Key = end
		}
		w.held(resp.Count, size)
		size = r.pageSize(size)
	}
	return nil
}

// page requests the next page and retries until the server has caught up with the
// revision. It returns nil if the page is larger than the limit for size pairs.
func (r *reading) page(ctx context.Context, limit int64, end []byte, size int64) (*pb.RangeResponse, error) {
	req := proto.Clone(r.req).(*pb.RangeRequest) // a clone is of the same type
	req.Limit, req.RangeEnd = limit, end
	for {
		resp, err := r.kv.Range(ctx, req, grpc.WaitForReady(true), unlimited(), r.atMost(pageLimit(size)))
		switch {
		case size > 1 && tooLarge(err):
			r.dog.pat()
			return nil, nil
		case !r.behind(err):
			return resp, err
		}
		if err := sleep.For(ctx, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
