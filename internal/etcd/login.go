package etcd

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

// sharedLogin lets simultaneous requests of one user share a login. When a token expires, the client library logs in once for
// each running request. Every login hashes the password, so many of them occupy all cores of the member for seconds.
type sharedLogin struct {
	running chan struct{}          // has a value during a login
	token   atomic.Pointer[string] // of the last successful login
}

func newSharedLogin() *sharedLogin { return &sharedLogin{running: make(chan struct{}, 1)} }

// Logins has the running login of one user at each endpoint. A caller that opens a second client because the first one is
// late would otherwise log in twice and cancel one login, which etcd counts as a failed proposal.
type Logins struct{ byEndpoint sync.Map }

func (l *Logins) at(endpoint string) *sharedLogin {
	if l == nil {
		return newSharedLogin()
	}
	shared, _ := l.byEndpoint.LoadOrStore(endpoint, newSharedLogin())
	return shared.(*sharedLogin)
}

// whenConnected shares a login only after its connection is ready. Behind a load balancer, a connection to a member that
// hangs must not hold up the others.
func (l *sharedLogin) whenConnected(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if _, isLogin := reply.(*etcdserverpb.AuthenticateResponse); !isLogin || !connects(ctx, conn) {
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	return l.unary(ctx, method, req, reply, conn, invoke, opts...)
}

// connects waits for one attempt to connect, and reports whether it has succeeded.
func connects(ctx context.Context, conn *grpc.ClientConn) bool {
	for {
		state := conn.GetState()
		if state != connectivity.Idle && state != connectivity.Connecting {
			return state == connectivity.Ready
		}
		conn.Connect()
		if !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
}

// unary sends a login, unless one that runs meanwhile succeeds.
func (l *sharedLogin) unary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	response, before := reply.(*etcdserverpb.AuthenticateResponse), l.token.Load()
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

// logInWithoutToken repeats a login on a new connection if the server has refused it for its old token, as etcd 3.4.23 does after
// a restart. The client library sends that token with each request of its connection, and would repeat the login for ever.
func (c Config) logInWithoutToken(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, conn, opts...)
	if _, isLogin := reply.(*etcdserverpb.AuthenticateResponse); !isLogin || !errors.Is(rpctypes.Error(err), rpctypes.ErrInvalidAuthToken) {
		return err
	}
	c.Auth = Auth{}
	anonymous, dialErr := Dial(ctx, c)
	if dialErr != nil {
		return err // the library tries again
	}
	defer anonymous.Close()
	return anonymous.ActiveConnection().Invoke(ctx, method, req, reply, opts...)
}
