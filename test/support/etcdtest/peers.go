package etcdtest

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/test/support/reference"
)

// peerNetwork carries what the members of a cluster send to each other, so
// that a member can be cut off from the others while its clients still reach
// it. Requests name the member that sends them.
type peerNetwork struct {
	mu    sync.Mutex
	cut   map[*peerProxy]bool
	held  map[*peerProxy]chan struct{} // is closed when the traffic flows again
	ids   map[string]*peerProxy        // by member id
	calls map[*peerCall]bool           // that are under way
}

// peerCall is a request from one member to another. A stream of messages is a
// request that lasts.
type peerCall struct {
	from   string // ID of the sender, whose proxy may not be known yet; "" if the request does not name it
	to     *peerProxy
	cancel context.CancelFunc
}

// peerProxy stands before the peer port of one member.
type peerProxy struct {
	net   *peerNetwork
	relay *httputil.ReverseProxy
}

func newPeerNetwork() *peerNetwork {
	return &peerNetwork{cut: map[*peerProxy]bool{}, held: map[*peerProxy]chan struct{}{}, ids: map[string]*peerProxy{}, calls: map[*peerCall]bool{}}
}

// listen returns a proxy before the peer port of a member, and its URL.
func (n *peerNetwork) listen(t testing.TB, target string, delay time.Duration) (p *peerProxy, at string) {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	silent := log.New(io.Discard, "", 0) // members that are down are the test's business
	p = &peerProxy{net: n, relay: &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(to) },
		Transport:     &http.Transport{DisableCompression: true},
		FlushInterval: -1,
		ErrorLog:      silent,
	}}
	if delay > 0 {
		p.delayAnswers(delay)
	}
	server := &http.Server{Handler: p, ErrorLog: silent}
	done := make(chan struct{})
	go func() {
		_ = server.Serve(l) // until Close
		close(done)
	}()
	t.Cleanup(func() {
		_ = server.Close()
		<-done
	})
	return p, "http://" + l.Addr().String()
}

func (p *peerProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	call := &peerCall{to: p, cancel: cancel}
	if !p.net.begin(call, r.Header) {
		panic(http.ErrAbortHandler) // closes the connection
	}
	defer p.net.end(call)
	wait := func() { p.net.waitWhileHeld(ctx, call) }
	wait()
	p.relay.ServeHTTP(heldWriter{w, wait}, r.WithContext(ctx))
}

// begin reports whether the request is allowed.
func (n *peerNetwork) begin(c *peerCall, header http.Header) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if id := header.Get("X-Raft-To"); id != "" {
		n.ids[id] = c.to
		n.cancelCut()
	}
	c.from = header.Get("X-Server-From")
	if n.isCut(c) {
		return false
	}
	n.calls[c] = true
	return true
}

func (n *peerNetwork) end(c *peerCall) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.calls, c)
}

func (n *peerNetwork) setCut(p *peerProxy, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[p] = cut
	n.cancelCut()
}

func (n *peerNetwork) isCut(c *peerCall) bool { return n.cut[c.to] || n.cut[n.ids[c.from]] }

// cancelCut ends the requests from and to members that are cut off. The caller holds the lock.
func (n *peerNetwork) cancelCut() {
	for c := range n.calls {
		if n.isCut(c) {
			c.cancel()
		}
	}
}

// CutPeers cuts the member off from the others, in both directions. Clients
// still reach it. The cluster needs ServerOptions.PeerProxies.
func (m *Server) CutPeers() { m.cluster.peers.setCut(m.proxy, true) }

// MendPeers ends what CutPeers did.
func (m *Server) MendPeers() { m.cluster.peers.setCut(m.proxy, false) }

// Use selects the version for the next start.
func (m *Server) Use(p reference.Program) {
	m.t.Helper()
	m.path = reference.Path(m.t, p)
}

// AddFlags adds to the command line of every start from now on.
func (m *Server) AddFlags(flags ...string) { m.args = append(m.args, flags...) }
