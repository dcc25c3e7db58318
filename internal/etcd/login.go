package etcd

import (
	"context"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// sharedLogin lets simultaneous requests of one user share a login. When a token expires, the client library logs in once for
// each running request. Every login hashes the password, so many of them occupy all cores of the member for seconds.
type sharedLogin struct {
	running chan struct{}          // has a value during a login
	token   atomic.Pointer[string] // of the last successful login
}

func newSharedLogin() *sharedLogin { return &sharedLogin{running: make(chan struct{}, 1)} }

func (l *sharedLogin) unary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	response, isLogin := reply.(*etcdserverpb.AuthenticateResponse)
	if !isLogin {
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	before := l.token.Load()
	select {
	case l.running <- struct{}{}:
		defer func() { <-l.running }()
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
	if token := l.token.Load(); token != before {
		response.Token = *token
		return nil
	}
	err := invoke(ctx, method, req, reply, conn, opts...)
	if err == nil {
		l.token.Store(new(response.GetToken()))
	}
	return err
}
