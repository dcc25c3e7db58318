package distro

import (
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// maxCallers limits the hosts that are taken for peers. A cluster has fewer members.
const maxCallers = 16

// ConfiguredPeers returns the peer URLs of the other members in the settings. Those of a cluster's first node name only itself.
func (n Node) ConfiguredPeers() (urls []string) {
	for entry := range strings.SplitSeq(n.InitialCluster, ",") {
		if _, peerURL, ok := strings.Cut(strings.TrimSpace(entry), "="); ok && !slices.Contains(n.PeerURLs, peerURL) {
			urls = append(urls, peerURL)
		}
	}
	return urls
}

// ClientURLAt returns the client URL of a node that serves with the same scheme and port as this one.
func (n Node) ClientURLAt(host string) (url string, ok bool) {
	scheme, _, hasScheme := strings.Cut(n.LocalURL, "://")
	_, port, _ := net.SplitHostPort(etcd.HostPort(n.LocalURL))
	return scheme + "://" + net.JoinHostPort(host, port), hasScheme && port != ""
}

// PossiblePeers returns the peer URLs at which other members may run, whatever the data of this node says: those in its
// settings, and those of the hosts that connect to its peer port.
func (n Node) PossiblePeers() []string {
	urls := n.ConfiguredPeers()
	for _, peerURL := range n.PeerURLs {
		if own, err := url.Parse(peerURL); err == nil {
			for _, host := range n.callersOf(own.Port()) {
				urls = append(urls, own.Scheme+"://"+net.JoinHostPort(host, own.Port()))
			}
		}
	}
	slices.Sort(urls)
	return slices.DeleteFunc(slices.Compact(urls), func(u string) bool { return slices.Contains(n.PeerURLs, u) })
}

// callersOf returns the hosts that have a connection to a port of this one, or had one a moment ago.
func (n Node) callersOf(port string) (hosts []string) {
	for _, socket := range machine.Sockets(n.FoundOn) {
		calls := strconv.Itoa(int(socket.Local.Port())) == port && socket.Remote.Port() != 0
		if host := socket.Remote.Addr().String(); calls && len(hosts) < maxCallers && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// RejoinThroughThisNode returns the command for another node, which may not know this one: the settings of kubeadm name
// only the nodes that have joined earlier.
func (n Node) RejoinThroughThisNode() string {
	host := etcd.HostOf(n.PeerURLs[0])
	if etcd.IsLoopback(host) { // on another machine, that leads to its own etcd
		return RejoinCommand + " --endpoints URL"
	}
	if url, ok := n.ClientURLAt(host); ok {
		return RejoinCommand + " " + hint.ShellLine("--endpoints", url)
	}
	return RejoinCommand
}
