package embedded

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lateRequests refuses requests to a server that is stopping, or that was removed
// from its cluster. Such a server closes its database before it stops serving. A
// request for its status would then dereference a nil pointer, which ends the process
// and with it all other members.
type lateRequests struct {
	server atomic.Pointer[etcdserver.EtcdServer] // nil until the server has started
}

var errStopped = status.Error(codes.Unavailable, "etcdserver: server stopped")

func (l *lateRequests) options() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (resp any, err error) {
			if l.stopping() {
				return nil, errStopped
			}
			handle := func() {
				defer l.recover(&err)
				resp, err = next(ctx, req)
			}
			if _, isStatus := req.(*pb.StatusRequest); !isStatus {
				handle()
				return resp, err
			}
			// After askedAfterRemoval, the goroutine of the handler ends without an answer, so it cannot be that of the request.
			err = errStopped
			var handling sync.WaitGroup
			handling.Go(handle)
			handling.Wait()
			return resp, err
		}),
		grpc.ChainStreamInterceptor(func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) (err error) {
			if l.stopping() {
				return errStopped
			}
			defer l.recover(&err)
			ctx, cancel := context.WithCancel(stream.Context())
			defer cancel()
			go l.cancelAtStop(ctx, cancel)
			switch err = next(srv, endingStream{stream, ctx}); {
			case l.stopping():
				return errStopped
			case errors.Is(stream.Context().Err(), rpctypes.ErrGRPCNoLeader): // ctx does not pass this reason on
				return rpctypes.ErrGRPCNoLeader
			}
			return err
		}),
	}
}

// endingStream is a stream that ends when the server stops. etcd would wait several seconds for an open watch.
type endingStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s endingStream) Context() context.Context { return s.ctx }

// cancelAtStop calls cancel when the server stops, unless ctx is done before.
func (l *lateRequests) cancelAtStop(ctx context.Context, cancel context.CancelFunc) {
	if server := l.server.Load(); server != nil {
		select {
		case <-server.StoppingNotify():
			cancel()
		case <-ctx.Done():
		}
	}
}

func (l *lateRequests) stopping() bool {
	server := l.server.Load()
	if server == nil {
		return false
	}
	select {
	case <-server.StoppingNotify():
		return true
	default:
		return false
	}
}

// recover turns the panic of a request into an error if the server began to stop
// meanwhile. It must be deferred. Any other panic continues.
func (l *lateRequests) recover(err *error) {
	cause := recover()
	switch {
	case cause == nil:
	case l.stopping():
		*err = errStopped
	default:
		panic(cause)
	}
}
