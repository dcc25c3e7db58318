// Package etcd connects to a cluster: client configuration, dialing, explaining
// failed connections, and reads in bounded memory. It does not judge a cluster
// or change its data.
package etcd

import (
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// readAhead is how many bytes a server may send before they are read. It holds a
// few messages of a stream, so the server can prepare the next ones meanwhile.
const readAhead = 8 << 20

// defaultSendLimit is the client library's limit for the size of a request.
const defaultSendLimit = 2 << 20

// Config is how to reach a cluster.
type Config struct {
	Endpoints []string
	Resolve   Resolve // addresses to connect to instead of the endpoints' own

	// Proxy returns the proxy for a request, nil for none. If it is unset, the
	// environment decides.
	Proxy func(*http.Request) (*url.URL, error)

	// Writes records write requests without a response. It may be nil.
	Writes *Writes
	// Kine recognizes kine by its responses. It may be nil.
	Kine *KineWatch
	// Waiting is called during each request that is quick unless the quorum is lost. It may be nil.
	Waiting func() (done func())

	DialTimeout      time.Duration
	KeepAliveTime    time.Duration
	KeepAliveTimeout time.Duration
	MaxRequestBytes  int // 0 means the client's default, 2 MiB
	MaxRecvBytes     int // 0 means the client's default, 2 GiB

	TLS  TLS
	Auth Auth
	// Logins lets simultaneous clients of this user share a login. It may be nil.
	Logins *Logins

	// FailFast ends a request within a second if all endpoints are unreachable,
	// instead of retrying until its deadline.
	FailFast bool
	Patience *Patience   // delays FailFast
	Log      *zap.Logger // nil means none
}

// TLS names the files and choices of a TLS connection.
type TLS struct {
	CACert, Cert, Key  string // files
	ServerName         string // "" means the endpoint's host
	InsecureTransport  bool   // plain text, unless a certificate or an https endpoint is given
	InsecureSkipVerify bool
}

// Auth identifies a user, by password or by token.
type Auth struct {
	User, Password string
	Token          string
}

// At returns the configuration for these endpoints alone.
func (c Config) At(endpoints ...string) Config {
	c.Endpoints = slices.Clone(endpoints)
	return c
}

// Client returns the client library's configuration.
func (c Config) Client() (clientv3.Config, error) {
	log := c.Log
	if log == nil {
		log = zap.NewNop()
	}
	spec := &clientv3.ConfigSpec{
		Endpoints:          c.Endpoints,
		DialTimeout:        c.DialTimeout,
		KeepAliveTime:      c.KeepAliveTime,
		KeepAliveTimeout:   c.KeepAliveTimeout,
		MaxCallSendMsgSize: c.MaxRequestBytes,
		MaxCallRecvMsgSize: c.MaxRecvBytes,
		Secure: &clientv3.SecureConfig{
			Cacert: c.TLS.CACert, Cert: c.TLS.Cert, Key: c.TLS.Key, ServerName: c.TLS.ServerName,
			InsecureTransport: c.TLS.InsecureTransport, InsecureSkipVerify: c.TLS.InsecureSkipVerify,
		},
	}
	if c.Auth != (Auth{}) {
		spec.Auth = &clientv3.AuthConfig{Username: c.Auth.User, Password: c.Auth.Password, Token: c.Auth.Token}
	}
	untidy := c.TLS.hasUntidyFiles()
	if untidy {
		spec.Secure = nil
	}
	cfg, err := clientv3.NewClientConfig(spec, log)
	if err == nil && untidy {
		cfg.TLS, err = c.TLS.tidyConfig()
	}
	if err != nil {
		return clientv3.Config{}, err
	}
	cfg.Logger = log
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithInitialWindowSize(readAhead), grpc.WithInitialConnWindowSize(readAhead),
		grpc.WithDefaultCallOptions(c.messageLimits()...), grpc.WithChainUnaryInterceptor(c.limitPage))
	if len(c.Resolve) > 0 || c.proxied() {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithContextDialer(c.dialTarget))
	}
	if c.Writes != nil {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(c.Writes.unary))
	}
	if c.Kine != nil {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(c.Kine.unary), grpc.WithChainStreamInterceptor(c.Kine.stream))
	}
	if c.Waiting != nil {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(c.reportWait))
	}
	if c.FailFast {
		f := &failFast{patience: giveUpAfter, conn: c}
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(f.unary), grpc.WithChainStreamInterceptor(f.stream))
	}
	if c.Auth.Password != "" && len(c.Endpoints) == 1 { // with several endpoints, a hanging member would block the logins at the others
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(c.Logins.at(c.Endpoints[0]).whenConnected))
	}
	return *cfg, nil
}

func (c Config) reportWait(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	switch path.Base(method) {
	case "Range", "Txn", "LeaseGrant", "MemberList", "Alarm":
		defer c.Waiting()()
	}
	return invoke(ctx, method, req, reply, conn, opts...)
}

// messageLimits limits the messages of calls that bypass the client library, which
// limits only its own calls. Both use the same settings.
func (c Config) messageLimits() []grpc.CallOption {
	return []grpc.CallOption{grpc.MaxCallSendMsgSize(c.sendLimit()), recvLimit(math.MaxInt32, c.MaxRecvBytes)}
}

// MaxValueInput returns how many bytes of text may describe one request. That is four times the request, because of
// escapes. etcd accepts 1.5 MiB by default, and advises against more than 10 MiB.
func (c Config) MaxValueInput() int64 {
	return max(16<<20, 4*int64(min(c.MaxRequestBytes, math.MaxInt32)))
}

func (c Config) sendLimit() int {
	if c.MaxRequestBytes > 0 {
		return c.MaxRequestBytes
	}
	return defaultSendLimit
}

// Dial opens a client. Its requests end with ctx. Dial checks the user's password,
// so it may take as long as the dial timeout.
func Dial(ctx context.Context, c Config) (*clientv3.Client, error) {
	if len(c.Endpoints) == 0 {
		return nil, hint.With(errors.New("connect: no endpoints"), "set --endpoints")
	}
	cfg, err := c.dialConfig(ctx)
	if err != nil {
		return nil, &connectError{c.explainFiles(err)}
	}
	client, err := clientv3.New(cfg)
	if err != nil {
		return nil, &connectError{c.explainLogin(ctx, err)}
	}
	return client, nil
}

// dialConfig is Client for a client whose requests end with ctx.
func (c Config) dialConfig(ctx context.Context) (clientv3.Config, error) {
	cfg, err := c.Client()
	cfg.Context = ctx
	if c.Auth.Password != "" {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(c.logInWithoutToken))
	}
	return cfg, err
}

// KeepConnection makes a client of one endpoint send maintenance requests over its own connection. The library would open one for
// each request. Behind a load balancer, Defragment could then reach another member than the status that has identified it.
func KeepConnection(client *clientv3.Client) {
	client.Maintenance = clientv3.NewMaintenanceFromMaintenanceClient(clientv3.RetryMaintenanceClient(client, client.ActiveConnection()), client)
}
