package distro

import (
	"net"
	"slices"
	"strings"
)

const (
	flagPeerURLs       = "initial-advertise-peer-urls"
	flagListenPeerURLs = "listen-peer-urls"
)

// What etcd uses without a flag. Source: server/embed/config.go.
const (
	defaultClientURL = "http://localhost:2379"
	defaultPeerURL   = "http://localhost:2380"
)

// listenPeerURLs returns where an etcd listens for its peers.
func (s Settings) listenPeerURLs() []string {
	if urls := s.list(flagListenPeerURLs); urls != nil {
		return urls
	}
	return []string{defaultPeerURL}
}

// peerURLs returns the peer URLs that an etcd advertises. Without that flag, they are those at which it can be reached.
func (s Settings) peerURLs() (urls []string) {
	if urls := s.list(flagPeerURLs); urls != nil {
		return urls
	}
	for _, listen := range s.listenPeerURLs() {
		urls = append(urls, dialable(listen))
	}
	return urls
}

// WithStoredPeerURLs returns the node with the peer URLs that its cluster has for it, if etcd listens there. leadsTo
// reports whether a name or an address leads to a listener on this machine.
//
// etcd reads --initial-advertise-peer-urls only at its first start, so "member update" outdates the flag unnoticed.
// The stored URLs are the outdated ones if the node has a new address, or if a member that began alone on loopback
// is meant to get peers.
func (n Node) WithStoredPeerURLs(stored []string, leadsTo func(host string, listener net.IP) bool) Node {
	isServed := func(peerURL string) bool {
		u := parseURL(peerURL)
		return slices.ContainsFunc(n.EtcdFlags.listenPeerURLs(), func(listen string) bool {
			l := parseURL(listen)
			hasPort := l.Scheme == u.Scheme && l.Port() == u.Port()
			return hasPort && (l.Hostname() == u.Hostname() || leadsTo(u.Hostname(), net.ParseIP(l.Hostname())))
		})
	}
	isSame := slices.Equal(slices.Sorted(slices.Values(stored)), slices.Sorted(slices.Values(n.PeerURLs)))
	if isSame || !slices.ContainsFunc(stored, isServed) {
		return n
	}
	if slices.ContainsFunc(stored, isLoopback) && slices.ContainsFunc(n.PeerURLs, isServed) {
		return n
	}
	n.PeerURLs = stored
	return n
}

// hasOtherHosts reports whether a value of --initial-cluster has a peer URL that is not on loopback.
func hasOtherHosts(initialCluster string) bool {
	return slices.ContainsFunc(strings.Split(initialCluster, ","), func(entry string) bool {
		_, peerURL, _ := strings.Cut(entry, "=")
		return strings.HasPrefix(peerURL, "http") && !isLoopback(peerURL)
	})
}
