package app

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/etcd/etcdlock"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Access returns functions that inspect the selected cluster, and its endpoints.
func (a *App) Access(ctx context.Context, metricsURLs []string) (ask.Access, []string, error) {
	conn, err := a.Connection()
	if err != nil {
		return ask.Access{}, nil, err
	}
	cfg, err := conn.Client()
	if err != nil && !a.Global.Tolerates(conn.CheckFiles()) { // otherwise each Dial fails
		return ask.Access{}, nil, etcd.Diagnose(ctx, conn, err)
	}
	conn.Logins = &etcd.Logins{}
	found := a.OwnNode(ctx)
	past := sync.OnceValue(func() distro.Past { return ondisk.Files{Root: a.Machine, Node: found}.Past(ctx) }) // few checks need it
	return ask.Access{
		Dial: func(ctx context.Context, endpoint string) (ask.Client, error) {
			client, err := a.dialMember(ctx, conn, endpoint)
			if err != nil {
				return nil, err // a nil pointer would be a Client that is not nil
			}
			return client, nil
		},
		LogsIn:       conn.Auth.User != "",
		IsLeaderless: func(ctx context.Context, endpoint string) bool { return conn.At(endpoint).IsLeaderless(ctx) },
		Final:        func(err error) bool { return errors.Is(err, cli.ErrGuard) || errors.Is(err, cli.ErrUsage) },
		Explain: func(ctx context.Context, endpoint string, err error) error {
			return etcd.Diagnose(ctx, conn.At(endpoint), err)
		},
		Scrape:    scraper(HTTPClient(conn, cfg.TLS), metricsURLs, found),
		Handshake: ask.Handshaker(cfg.TLS, conn.DialContext),
		Ping:      ask.Pinger(cfg.TLS, conn.DialContext),
		AskPeer:   peerAsker(conn, cfg.TLS, found.PeerTLS),
		Addresses: conn.Addresses,
		Now:       a.Now,
		Local:     cluster.Local{Endpoint: found.LocalURL, PeerURLs: found.PeerURLs, Node: found, Past: past},
	}, conn.Endpoints, nil
}

// peerAsker returns an Access.AskPeer. It shows the peer certificate of this node if it can read it, and else that of the client.
func peerAsker(conn etcd.Config, asClient *tls.Config, peer etcd.TLS) func(context.Context, string) (etcd.Roster, error) {
	return func(ctx context.Context, peerURL string) (etcd.Roster, error) {
		cfg, isPeer := asClient.Clone(), false
		if peer.Cert != "" {
			if asPeer, err := (etcd.Config{Endpoints: []string{peerURL}, TLS: peer}).Client(); err == nil {
				cfg, isPeer = asPeer.TLS, true
			}
		}
		if !isPeer {
			if err := ask.CheckPeerAccess(ctx, cfg, conn.DialContext, peerURL); err != nil {
				return etcd.Roster{}, err
			}
		}
		if cfg != nil {
			cfg.NextProtos = nil // peers use HTTP/1
		}
		return etcd.AskPeer(ctx, HTTPClient(conn, cfg).Transport, peerURL)
	}
}

// HTTPClient returns a client for the pages of the members.
func HTTPClient(conn etcd.Config, cfg *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true, DialContext: conn.DialContext}}
}

// GetJSON decodes a page of the HTTP API of a member into answer.
func (a *App) GetJSON(ctx context.Context, endpoint, path string, answer any) error {
	conn, err := a.Connection()
	if err != nil {
		return err
	}
	cfg, err := conn.Client()
	if err != nil {
		return err
	}
	scheme := "http://"
	if strings.HasPrefix(endpoint, "https://") || (cfg.TLS != nil && !strings.HasPrefix(endpoint, scheme)) {
		scheme = "https://"
	}
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	body, err := metricsfile.Fetch(ctx, HTTPClient(conn, cfg.TLS), scheme+etcd.HostPort(endpoint)+path)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(body).Decode(answer)
}

// dialMember connects to one endpoint. A learner refuses logins, so it gets a token from the given endpoints.
func (a *App) dialMember(ctx context.Context, conn etcd.Config, endpoint string) (*clientv3.Client, error) {
	client, refused := a.Dial(ctx, conn.At(endpoint))
	if refused == nil {
		client.ActiveConnection().Connect() // during the request for the status, which has a connection of its own
	}
	if !etcd.RefusedByLearner(refused) {
		return client, refused
	}
	var logins atomic.Int32
	logInAtNext := func(ctx context.Context) (string, error) {
		return a.logIn(ctx, conn.At(conn.Endpoints[int(logins.Add(1)-1)%len(conn.Endpoints)]))
	}
	for int(logins.Load()) < max(len(conn.Endpoints), ask.BalancerTries) { // a load balancer can lead to a learner, too
		token, err := ask.Hedge(ctx, a.Global.CommandTimeout, logInAtNext)
		if etcd.Is(err, rpctypes.ErrAuthFailed) {
			break
		}
		if err == nil {
			conn.Auth = etcd.Auth{Token: token}
			return a.Dial(ctx, conn.At(endpoint))
		}
	}
	return nil, refused
}

// logIn returns a token of the user.
func (a *App) logIn(ctx context.Context, conn etcd.Config) (string, error) {
	user := conn.Auth
	conn.Auth = etcd.Auth{}
	client, err := etcd.Dial(ctx, conn)
	if err != nil {
		return "", err
	}
	defer client.Close()
	ctx, cancel := a.Timeout(ctx)
	defer cancel()
	login, err := client.Authenticate(ctx, user.User, user.Password)
	if err != nil {
		return "", err
	}
	return login.Token, nil
}

// Tools returns functions that change the selected cluster, and its endpoints. Their
// clients outlive a signal, to wait for work that a server has already started.
func (a *App) Tools(ctx context.Context, metricsURLs []string) (maintain.Tools, []string, error) {
	access, endpoints, err := a.Access(ctx, metricsURLs)
	if err != nil {
		return maintain.Tools{}, nil, err
	}
	conn, err := a.Connection()
	if err != nil {
		return maintain.Tools{}, nil, err
	}
	lasting := context.WithoutCancel(ctx)
	return maintain.Tools{
		Doors: access,
		Operate: func(_ context.Context, endpoint string) (maintain.Operator, error) {
			client, err := a.Dial(lasting, conn.At(endpoint))
			if err != nil {
				return nil, err
			}
			etcd.KeepConnection(client)
			return client, nil
		},
		Lock: func(ctx context.Context, ttl time.Duration) (maintain.Lock, error) {
			conn := conn
			conn.DialTimeout = etcd.GivenTimeout(ctx, conn.DialTimeout) // it also limits the first renewal of the lease
			client, err := a.Dial(lasting, conn)
			if err != nil {
				return nil, err
			}
			lock, err := maintain.AcquireLock(ctx, client, ttl)
			if err != nil {
				return nil, errors.Join(err, client.Close())
			}
			return clientLock{lock, client}, nil
		},
		GuardDefrag: func(m cluster.Member) error { // it looks again each time
			if guard := a.DefragGuard(lasting); guard != nil {
				return guard(m)
			}
			return nil
		},
		LocalLock: a.localLock, LocalLockFree: a.localLockFree,
		Starting: func(action, member string) { a.Note("%s", Running(action, member)) },
	}, endpoints, nil
}

// Running describes a step of package maintain while it runs.
func Running(action, member string) string {
	switch action {
	case "survey":
		return "reading all keys"
	case "compact":
		return "compacting the history"
	case "defrag":
		return "defragmenting " + member
	case "move-leader":
		return "moving the leader away from " + member
	case "disarm":
		return "disarming NOSPACE of " + member
	case "prove":
		return "testing a write"
	case "remove":
		return "removing " + member
	case "add":
		return "adding " + member
	case "promote":
		return "promoting " + member
	}
	return strings.TrimSpace("running: " + action + " " + member)
}

// clientLock also closes the lock's client when the lock is released.
type clientLock struct {
	maintain.Lock
	client io.Closer
}

func (l clientLock) Release(ctx context.Context) error {
	return errors.Join(l.Lock.Release(ctx), l.client.Close())
}

// TellPromotion returns a function that passes the progress of a learner to tell whenever it
// has changed.
func TellPromotion(tell func(text string)) func(maintain.Promotion) {
	last := ""
	return func(p maintain.Promotion) {
		text := "waiting for the new member to start"
		if p.Started {
			text = fmt.Sprintf("the new member is %s behind", output.Count(int(p.Behind), "entry"))
		}
		if text != last {
			tell(text)
		}
		last = text
	}
}

// Judged maps the errors of package verdict to exit codes.
func Judged(err error) error {
	switch {
	case errors.Is(err, cluster.ErrNoMember), errors.Is(err, cluster.ErrAmbiguous), errors.Is(err, etcd.ErrTwoClusters):
		return cli.Usage(err)
	case errors.Is(err, verdict.ErrUnhealthy), errors.Is(err, content.ErrDiffers):
		return cli.Verdict(err)
	case errors.Is(err, verdict.ErrUnknown), errors.Is(err, content.ErrNotCompared):
		return cli.CannotTell(err)
	case errors.Is(err, maintain.ErrRefused), errors.Is(err, maintain.ErrLocked):
		return cli.Guard(err)
	}
	return err
}

// LockExpired reports whether a maintenance command was refused before its first step because of an abandoned
// lock. It returns after that lock has expired. The command must then plan again, because its facts are old.
func (a *App) LockExpired(ctx context.Context, out *maintain.Outcome, err error) bool {
	if !errors.Is(err, maintain.ErrLocked) || out.Lock != "none" {
		return false
	}
	conn, err := a.Connection()
	if err != nil {
		return false
	}
	client, err := a.Dial(ctx, conn)
	if err != nil {
		return false
	}
	defer client.Close()
	expired, _ := etcdlock.AwaitAbandoned(ctx, client, maintain.LockKey, a.Note) // the command reports its own error
	return expired
}
