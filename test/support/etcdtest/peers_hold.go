package etcdtest

import (
	"context"
	"net/http"
)

// HoldPeers stops the traffic between the member and the others until release is called. Unlike CutPeers it closes
// no connection, like a network that loses all packets. The cluster needs ServerOptions.PeerProxies.
func (m *Server) HoldPeers() (release func()) {
	n := m.cluster.peers
	released := make(chan struct{})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.held[m.proxy] = released
	return func() { close(released) }
}

func (n *peerNetwork) waitWhileHeld(ctx context.Context, c *peerCall) {
	n.mu.Lock()
	ends := []chan struct{}{n.held[c.to], n.held[n.ids[c.from]]}
	n.mu.Unlock()
	for _, released := range ends {
		if released == nil {
			continue
		}
		select {
		case <-released:
		case <-ctx.Done():
		}
	}
}

// heldWriter calls wait before each write.
type heldWriter struct {
	http.ResponseWriter
	wait func()
}

func (w heldWriter) Write(p []byte) (int, error) {
	w.wait()
	return w.ResponseWriter.Write(p)
}

// Unwrap lets the proxy flush the stream.
func (w heldWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
