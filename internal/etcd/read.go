package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// Reader reads a range of any size in bounded memory and passes it on as it
// arrives. It uses RangeStream if the server supports that, otherwise pages, and
// reads everything at one revision.
type Reader struct {
	Client *clientv3.Client
	// Timeout bounds the wait for the next bytes, not the whole.
	Timeout time.Duration
	// MaxRecvBytes bounds each message of the server, 0 does not.
	MaxRecvBytes int
	// StreamOnly uses RangeStream for small ranges too, and fails if the server does
	// not support it.
	StreamOnly bool
	// HasRevision says that a member has reached the requested revision. A serializable read then waits for one that has not.
	HasRevision bool
	// IsAhead, if set, reports whether the sink still waits for other reads. Up to ReadsAtOnce such reads share the memory of one.
	IsAhead func() bool
}

// ReadsAtOnce is the number of ranges that may be read side by side.
const ReadsAtOnce = 16

// Sink receives what a Reader reads.
type Sink struct {
	// Head is called first, and once. The response contains no pairs, but the counts
	// are those of the whole range.
	Head func(*pb.RangeResponse) error
	// Pairs is called with some pairs at a time, in order. The callee may keep
	// them.
	Pairs func([]*mvccpb.KeyValue) error
}

// Readable reports whether a Reader can read req. It cannot if the server must sort
// or filter, because the server does that only for the whole range in memory.
func Readable(req *pb.RangeRequest) bool {
	return len(req.RangeEnd) > 0 && !req.CountOnly &&
		req.SortOrder == pb.RangeRequest_NONE && req.SortTarget == pb.RangeRequest_KEY &&
		req.MinModRevision == 0 && req.MaxModRevision == 0 && req.MinCreateRevision == 0 && req.MaxCreateRevision == 0
}

// headOverhead is what the first request of a Reader adds to the user's own.
const headOverhead = 16

// Fits reports whether the first request of a Reader for req stays within the send
// limit. If it does not, the caller must send req itself, so that the limit applies
// to the user's own request.
func (c Config) Fits(req *pb.RangeRequest) bool {
	return proto.Size(req)+headOverhead <= c.sendLimit()
}

// RangeRequest returns the request of a get operation without its sort order, which
// the operation does not expose.
func RangeRequest(op clientv3.Op) *pb.RangeRequest {
	req := &pb.RangeRequest{
		Key: op.KeyBytes(), RangeEnd: op.RangeBytes(), Limit: op.Limit(), Revision: op.Rev(),
		Serializable: op.IsSerializable(), KeysOnly: op.IsKeysOnly(), CountOnly: op.IsCountOnly(),
		MinModRevision: op.MinModRev(), MaxModRevision: op.MaxModRev(),
		MinCreateRevision: op.MinCreateRev(), MaxCreateRevision: op.MaxCreateRev(),
	}
	return req
}

// Read reads the range that req, a Readable one, asks for.
func (r *Reader) Read(ctx context.Context, req *pb.RangeRequest, sink Sink) error {
	ctx, dog := watch(ctx, r.Timeout)
	defer dog.stop()
	run := &reading{
		Reader: r, sink: sink, kv: clientv3.RetryKVClient(r.Client), dog: dog,
		req: proto.Clone(req).(*pb.RangeRequest), // a clone is of the same type
	}
	err := run.all(ctx)
	if err == nil {
		return nil
	}
	return run.explain(ctx, err)
}

// reading is one call of Read. Like the client library, its requests wait for a
// connection.
type reading struct {
	*Reader
	sink Sink
	kv   pb.KVClient
	dog  *watchdog

	hasHead bool             // a member has answered, so the revision is fixed
	req     *pb.RangeRequest // what is still to be read
	left    int64            // pairs still to come
	last    []byte           // the last key read
	size    pageSize
}

func (r *reading) all(ctx context.Context) error {
	if err := r.head(ctx); err != nil {
		return err
	}
	if next, _ := r.size.limits(); r.StreamOnly || r.left > next { // one more page is quicker than a stream
		if err := r.stream(ctx); err != nil && !r.canGoOn(ctx, err) {
			return err
		}
	}
	if r.left == 0 {
		return nil
	}
	return r.pages(ctx)
}

// canGoOn reports whether pages may succeed after a stream has failed: the server
// does not support the request, is a learner or lacks the revision, or the connection broke. After an error of the
// sink, they would continue behind the pairs that it has refused.
func (r *reading) canGoOn(ctx context.Context, err error) bool {
	if _, fromSink := errors.AsType[*sinkError](err); fromSink {
		return false
	}
	if r.behind(err) || r.outrun(err) {
		return true
	}
	if r.StreamOnly {
		return false
	}
	if errors.Is(rpctypes.Error(err), rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)) {
		return ctx.Err() == nil
	}
	switch status.Code(err) {
	case codes.Unimplemented, codes.Unavailable, codes.Internal, codes.Unknown:
		return ctx.Err() == nil
	}
	return false
}

// head requests the first pairs. The response also contains the total count and the
// revision, which a stream sends only at its end.
func (r *reading) head(ctx context.Context) error {
	resp, err := r.firstPairs(ctx)
	if err != nil {
		return err
	}
	r.dog.pat()
	r.left, r.hasHead = resp.Count, true
	more := false
	if r.req.Limit > 0 && r.left > r.req.Limit {
		r.left, more = r.req.Limit, true
	}
	if err := r.sink.Head(&pb.RangeResponse{Header: resp.Header, Count: resp.Count, More: more}); err != nil {
		return err
	}
	if r.req.Revision <= 0 {
		r.req.Revision = resp.Header.Revision
	}
	if r.StreamOnly {
		return nil
	}
	return r.deliver(resp.Kvs)
}

func (r *reading) firstPairs(ctx context.Context) (*pb.RangeResponse, error) {
	req := proto.CloneOf(r.req)
	if req.Limit <= 0 || req.Limit > headPairs {
		req.Limit = headPairs
	}
	// A gRPC proxy answers a serializable request from its cache, with a revision that may be compacted by now.
	// It does not cache a negative revision, which selects the newest one in etcd, but not in kine.
	if req.Serializable && req.Revision == 0 {
		req.Revision = -1
		if resp, err := r.page(ctx, req, math.MaxInt32); err != nil || !isFromKine(resp) {
			return resp, err
		}
		req.Revision = 0
	}
	return r.page(ctx, req, math.MaxInt32)
}

// deliver passes pairs to the sink and records the progress.
func (r *reading) deliver(kvs []*mvccpb.KeyValue) error {
	r.advance(kvs)
	r.size.learn(kvs)
	r.dog.pause() // however slow the reader of our output is, the server is not to blame
	err := r.sink.Pairs(kvs)
	r.dog.pat()
	return err
}

// advance records the progress of the read.
func (r *reading) advance(kvs []*mvccpb.KeyValue) {
	if len(kvs) == 0 {
		return
	}
	r.last = kvs[len(kvs)-1].Key
	r.left -= int64(len(kvs))
	r.req.Key = append(append(make([]byte, 0, len(r.last)+1), r.last...), 0)
	if r.req.Limit > 0 {
		r.req.Limit = max(r.left, 1)
	}
}

func (r *reading) stream(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := r.kv.RangeStream(ctx, r.req, grpc.WaitForReady(true), unlimited(), recvLimit(math.MaxInt32, r.MaxRecvBytes))
	if err != nil {
		return err
	}
	for {
		resp, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if err := r.deliver(resp.GetRangeResponse().GetKvs()); err != nil {
			return &sinkError{err}
		}
	}
}

// sinkError marks an error of the sink, to distinguish it from server errors.
type sinkError struct{ error }

func (e *sinkError) Unwrap() error { return e.error }

// unlimited removes the send limit for requests after the first one. They contain
// keys that were read, not keys that the user chose.
func unlimited() grpc.CallOption { return grpc.MaxCallSendMsgSize(math.MaxInt32) }

// behind reports whether a serializable read hit a member that has not yet reached
// the revision of the first response.
func (r *reading) behind(err error) bool {
	return r.req.Serializable && (r.hasHead || r.HasRevision) && errors.Is(rpctypes.Error(err), rpctypes.ErrFutureRev)
}

// outrun reports whether a serializable read hit a member that has compacted the revision of the first response. That
// response may be from a member that is cut off, and still has it.
func (r *reading) outrun(err error) bool {
	return r.req.Serializable && r.hasHead && errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted)
}

// explain converts an error of the transport into one of the client library. If the
// revision was compacted, it adds the last key that was read.
func (r *reading) explain(ctx context.Context, err error) error {
	var sink *sinkError
	switch {
	case errors.As(err, &sink):
		return sink.error
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded), errors.Is(err, errSlowPage):
		return context.DeadlineExceeded
	}
	err = clientv3.ContextError(ctx, err)
	if errors.Is(err, rpctypes.ErrCompacted) && r.last != nil {
		return hint.With(fmt.Errorf("%w: revision %d was compacted during the read; last key read: %q", err, r.req.Revision, r.last),
			"the output is complete up to that key; run the command again, or compact less often")
	}
	return err
}
