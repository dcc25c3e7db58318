package ask

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// pingTimeout limits a connection that is not needed for the verdict: a firewall often hides peer ports.
const pingTimeout = time.Second

// ping returns nil if a server answers at a URL.
func ping(ctx context.Context, access Access, target string) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return access.Ping(ctx, target)
}

// Pinger returns an Access.Ping that connects with dial and cfg.
func Pinger(cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(context.Context, string) error {
	return func(ctx context.Context, target string) error {
		if strings.HasPrefix(target, "https://") {
			_, err := Handshaker(cfg, dial)(ctx, target)
			return err
		}
		return answersHTTP(ctx, etcd.HostPort(target), dial)
	}
}

// answersHTTP asks for the version, which etcd returns without its database and without quorum.
func answersHTTP(ctx context.Context, host string, dial func(ctx context.Context, network, addr string) (net.Conn, error)) error {
	conn, err := dial(ctx, "tcp", host)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := io.WriteString(conn, "GET /version HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 1<<16)), nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// likelyPeerURLs returns the peer URLs of the member. Without a member list, they are the
// configured ones of the local member, or etcd's default.
func (p *probe) likelyPeerURLs(local cluster.Local) []string {
	switch {
	case p.Listed && len(p.ClientURLs) == 0: // it has never started
		return nil
	case p.Listed || p.Reachable:
		return p.PeerURLs
	case !p.Hangs():
		return nil
	case local.Serves(p.Member) && len(local.PeerURLs) > 0:
		return local.PeerURLs
	}
	if host, ok := strings.CutSuffix(p.Endpoint, ":2379"); ok && strings.Contains(host, "://") && !isLocalURL(p.Endpoint) {
		return []string{host + ":2380"}
	}
	return nil
}

// peers returns whether the peer URLs answer. The handshakes have already tried those with TLS.
func (p *probe) peers(ctx context.Context, access Access, tried map[string]error) (all []cluster.Peer) {
	if access.Handshake == nil || access.Ping == nil {
		return nil
	}
	for _, u := range p.likelyPeerURLs(access.Local) {
		err, ok := tried[u]
		if !ok && strings.HasPrefix(u, "http://") {
			err, ok = ping(ctx, access, u), true
		}
		if !ok { // a Unix socket
			continue
		}
		peer := cluster.Peer{URL: u, Answers: err == nil, Refused: errors.Is(err, syscall.ECONNREFUSED)}
		mayRun := p.Reachable || (p.Listed && p.Hangs())
		if !peer.Answers && mayRun {
			peer.MovedTo = p.newPeerURL(ctx, access, u, err)
		}
		all = append(all, peer)
	}
	return all
}

// newPeerURL looks for the peer port of a member whose scheme or address has changed. A member publishes its
// client URLs at every start, but its peer URLs stay until somebody updates them. failure is the result at the old URL.
func (p *probe) newPeerURL(ctx context.Context, access Access, old string, failure error) string {
	mayBeOtherProtocol := !errors.Is(failure, syscall.ECONNREFUSED) && !isTimeout(failure)
	if other := peerports.WithOtherScheme(old); mayBeOtherProtocol && ping(ctx, access, other) == nil {
		return other
	}
	var candidates []string
	if access.Local.Serves(p.Member) {
		candidates = slices.Clone(access.Local.PeerURLs)
	}
	for _, client := range p.ClientURLs {
		peer, peerErr := url.Parse(old)
		own, ownErr := url.Parse(client)
		if peerErr == nil && ownErr == nil && !isLocalURL(client) {
			peer.Host = net.JoinHostPort(own.Hostname(), peer.Port())
			candidates = append(candidates, peer.String())
		}
	}
	for _, u := range candidates {
		if !cluster.HasURL(p.PeerURLs, u) && ping(ctx, access, u) == nil {
			return u
		}
	}
	return ""
}
