package etcd

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/sleep"
)

// progressEvery is the interval between requests for the progress of a watch. By itself, etcd reports it every ten minutes,
// which is less often than Kubernetes compacts.
const progressEvery = 5 * time.Second

// NewProgressWatcher returns a watcher for one watch, which regularly asks for its progress. A watch of a quiet key then
// resumes at a recent revision, and not at its last event, which may be compacted. The caller closes the watcher.
//
// It drops all requests for progress, also the caller's, to a server that cannot answer them safely.
func NewProgressWatcher(client *clientv3.Client) clientv3.Watcher {
	return clientv3.NewWatchFromWatchClient(progressClient{client}, client)
}

// progressClient opens the streams of a watcher. The library opens a new one after each failure, perhaps to another member.
type progressClient struct{ client *clientv3.Client }

func (c progressClient) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(c.client.ActiveConnection()).Watch(ctx, opts...)
	if err != nil {
		return nil, err
	}
	if !c.reachesMember() {
		return &progressStream{Watch_WatchClient: stream, isUnsafe: true}, nil
	}
	return newProgressStream(ctx, stream), nil
}

// reachesMember reports whether the server is etcd itself. Its gRPC proxy has no cluster ID, and does not support a request
// for progress: it logs an error, and old versions crash.
func (c progressClient) reachesMember() bool {
	ctx, cancel := context.WithTimeout(c.client.Ctx(), progressEvery)
	defer cancel()
	list, err := c.client.MemberList(ctx, clientv3.WithSerializable())
	return err == nil && list.Header.GetClusterId() != 0
}

// progressStream is a stream that passes on a request for progress only if the answer cannot overtake events.
//
// Old servers answer at once with their newest revision, also while older events are unsent (etcd-io/etcd#15220). A watch
// that resumes from there would lose them. Only those servers answer on a stream without a watch, so the stream begins with
// such a request. Newer servers keep the order as soon as they have confirmed the watch.
type progressStream struct {
	pb.Watch_WatchClient
	mayAsk   atomic.Bool
	isUnsafe bool // only Recv uses it

	sending  sync.Mutex
	hasAsked atomic.Bool
}

func newProgressStream(ctx context.Context, stream pb.Watch_WatchClient) *progressStream {
	s := &progressStream{Watch_WatchClient: stream}
	ask := progressRequest()
	_ = stream.Send(ask) // Recv returns the error of a stream
	go func() {
		for sleep.For(ctx, progressEvery) == nil {
			if s.Send(ask) != nil { // the stream has ended
				return
			}
		}
	}()
	return s
}

func (s *progressStream) Send(req *pb.WatchRequest) error {
	if req.GetProgressRequest() != nil {
		if !s.mayAsk.Load() {
			return s.Context().Err()
		}
		s.hasAsked.Store(true)
	}
	s.sending.Lock()
	defer s.sending.Unlock()
	return s.Watch_WatchClient.Send(req)
}

func (s *progressStream) Recv() (*pb.WatchResponse, error) {
	for {
		resp, err := s.Watch_WatchClient.Recv()
		if err != nil {
			return nil, err
		}
		if isRequestedProgress(resp) && !s.hasAsked.Load() { // the answer to the first request
			s.isUnsafe = true
			s.mayAsk.Store(false)
			continue
		}
		if resp.GetCreated() {
			s.mayAsk.Store(!s.isUnsafe)
		}
		return resp, nil
	}
}

// ProgressCanOvertake reports whether the server is one of the old ones that progressStream describes. It briefly watches a key.
func ProgressCanOvertake(ctx context.Context, client *clientv3.Client, key []byte) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx, grpc.WaitForReady(true))
	if err != nil {
		return false, err
	}
	_ = stream.Send(progressRequest()) // Recv returns the error of a stream
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}})
	first, err := stream.Recv()
	return err == nil && isRequestedProgress(first), err
}

func progressRequest() *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
}

func isRequestedProgress(resp *pb.WatchResponse) bool {
	return resp.GetWatchId() == clientv3.InvalidWatchID && !resp.GetCreated() && !resp.GetCanceled()
}
