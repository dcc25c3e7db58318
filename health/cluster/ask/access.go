package ask

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Client is the part of *clientv3.Client that gathering uses on one member.
type Client interface {
	Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error)
	MemberList(ctx context.Context, opts ...clientv3.OpOption) (*clientv3.MemberListResponse, error)
	Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error)
	HashKV(ctx context.Context, endpoint string, rev int64) (*clientv3.HashKVResponse, error)
	AlarmList(ctx context.Context) (*clientv3.AlarmResponse, error)
	Close() error
}

// Access has the functions that reach a cluster. Only Dial is required. Evidence that needs one
// of the others becomes a gap without it.
type Access struct {
	// Dial opens a client for exactly one endpoint. It may return before it is connected.
	Dial func(ctx context.Context, endpoint string) (Client, error)
	// LogsIn means that Dial logs in with a password, which etcd answers only with quorum.
	LogsIn bool
	// IsLeaderless, if set, reports whether the member at an endpoint says without a login that it has no leader.
	IsLeaderless func(ctx context.Context, endpoint string) bool
	// Final, if set, reports whether an error of Dial is unrelated to the member, for
	// example a refusal by the caller. Such an error ends the gathering.
	Final func(err error) bool
	// Explain, if set, replaces the error of an endpoint that did not answer
	// with one that names the cause.
	Explain func(ctx context.Context, endpoint string, err error) error
	// Scrape reads the metrics page of the member at a client URL.
	Scrape func(ctx context.Context, clientURL string) (cluster.Samples, error)
	// Handshake returns the certificates in use at a URL, including the caller's own. With
	// it, a check also tries the peer URLs.
	Handshake func(ctx context.Context, url string) ([]cluster.Certificate, error)
	// Ping returns nil if a server answers at a URL, even if it refuses the caller.
	Ping func(ctx context.Context, url string) error
	// AskPeer returns the cluster of the member at a peer URL. It is used only with Handshake and Ping.
	AskPeer func(ctx context.Context, peerURL string) (etcd.Roster, error)
	// Addresses, if set, returns the addresses with ports to which a URL leads, or nil if they are unknown.
	Addresses func(ctx context.Context, url string) []string
	// Now is the clock; nil means time.Now.
	Now func() time.Time
	// Local is what the caller knows from the files of its own node.
	Local cluster.Local
}

func (a Access) now() time.Time {
	if a.Now != nil {
		return a.Now()
	}
	return time.Now()
}

// asksPeers reports whether a check uses the peer URLs.
func (a Access) asksPeers() bool { return a.AskPeer != nil && a.Handshake != nil && a.Ping != nil }

// ports give a peer that accepts the connection until the timeout to answer. A machine that is off, or behind a
// firewall, delays the check only by pingTimeout.
func (a Access) ports(timeout time.Duration) peerports.Ports {
	dial := func(ctx context.Context, endpoint string) (peerports.Client, error) { return a.Dial(ctx, endpoint) }
	return peerports.Ports{AskPeer: a.AskPeer, Ping: a.Ping, Dial: dial, LogsIn: a.LogsIn, Timeout: timeout, Patience: pingTimeout}
}
