package distro

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// This file decides whether a connection leads to the cluster of a node.

// A Proof says how a cluster is known to be that of a node.
type Proof int

// The proofs.
const (
	NoProof Proof = iota
	// ByMember means that the cluster lists the member of the node, but no endpoint is an address of that member.
	ByMember
	// ByPlainAddress is ByAddress while the etcd of the node is down, and has no CA. A closed tunnel looks the same.
	ByPlainAddress
	// ByAddress means that an endpoint is where the node has its etcd.
	ByAddress
)

// Recognize returns the proof that conn leads to the cluster of the node, and the node as that connection sees it.
// Without a proof, it returns the zero Node. members returns the member list, or nil. It is called only if the address
// proves nothing, and an answer never overrules the address: a member with a wrong peer URL needs its diagnosis most.
func (n Node) Recognize(ctx context.Context, conn etcd.Config, members func() []*pb.Member) (Node, Proof) {
	proof := n.prove(ctx, conn, members)
	if proof == NoProof {
		return Node{}, proof
	}
	n.Aliases = slices.DeleteFunc(slices.Concat(conn.Endpoints, n.EtcdFlags.list("advertise-client-urls")), func(url string) bool {
		return !slices.ContainsFunc(conn.Addresses(ctx, url), func(address string) bool { return n.listensAt(ctx, address) })
	})
	return n, proof
}

func (n Node) prove(ctx context.Context, conn etcd.Config, members func() []*pb.Member) Proof {
	hasAddress := n.hasEndpointOf(ctx, conn)
	// Without a member, the address leads wherever the API server of the node gets to.
	serves := hasAddress && ((n.EtcdFlags == nil && n.DataDir == "") || n.runs())
	hasSameCA := hasAddress && conn.TLS.SharesCA(n.TLS)
	switch {
	case hasSameCA && serves:
		return ByAddress
	case hasSameCA && !n.hasListener(ctx, conn.Addresses, conn.Endpoints...):
		if n.TLS.CACert == "" {
			return ByPlainAddress
		}
		return ByAddress
	}
	switch listed := members(); {
	case listed != nil && serves: // the connection trusts the server in another way
		return ByAddress
	case slices.ContainsFunc(listed, n.isListedAs):
		return ByMember
	}
	return NoProof
}

// hasEndpointOf reports whether an endpoint of conn resolves to where the node has its etcd. It sends no request, so
// a tunnel may be there instead.
func (n Node) hasEndpointOf(ctx context.Context, conn etcd.Config) bool {
	var configured []string
	for _, url := range n.Endpoints {
		configured = append(append(configured, etcd.HostPort(url)), etcd.Config{}.Addresses(ctx, url)...)
	}
	return slices.ContainsFunc(conn.Endpoints, func(endpoint string) bool {
		addresses := conn.Addresses(ctx, endpoint)
		if addresses == nil { // a socket, or a name while DNS is down
			addresses = []string{etcd.HostPort(endpoint)}
		}
		return slices.ContainsFunc(addresses, func(address string) bool { return slices.Contains(configured, address) || n.listensAt(ctx, address) })
	})
}

// IsLocal reports whether a client URL leads to the member of the node.
func (n Node) IsLocal(url string) bool {
	return n.LocalURL != "" && slices.ContainsFunc(append([]string{n.LocalURL}, n.Aliases...), func(own string) bool { return etcd.HostPort(own) == etcd.HostPort(url) })
}

// IsDown reports whether the node has a member, and nothing listens at its client URL.
func (n Node) IsDown(ctx context.Context) bool {
	return n.LocalURL != "" && !n.runs() && !n.hasListener(ctx, etcd.Config{}.Addresses, n.LocalURL)
}

// isListedAs ignores loopback addresses, which the members of unrelated clusters share.
func (n Node) isListedAs(m *pb.Member) bool {
	own, listed := n.PeerURLs, m.GetPeerURLs()
	if own == nil { // as with an etcd on other machines
		own, listed = n.Endpoints, m.GetClientURLs()
	}
	return slices.ContainsFunc(own, func(url string) bool {
		return etcd.HostOf(url) != "" && !isLoopback(url) && slices.ContainsFunc(listed, func(other string) bool { return etcd.HostPort(other) == etcd.HostPort(url) })
	})
}

// runs also finds an etcd whose process is hidden, or is part of another program.
func (n Node) runs() bool {
	if n.DataDir != "" && datadir.IsInUse(datadir.At(n.DataDir).Database()) {
		return true
	}
	_, isFound := n.ObservedProcess(n.FoundOn, Service{Program: programEtcd})
	return isFound
}

// listensAt reports whether the member of the node is configured to take clients at IP:PORT.
func (n Node) listensAt(ctx context.Context, address string) bool {
	target, err := netip.ParseAddrPort(address)
	return err == nil && n.LocalURL != "" && slices.ContainsFunc(append(n.EtcdFlags.list("listen-client-urls"), n.LocalURL), func(listen string) bool {
		if u := parseURL(listen); net.ParseIP(u.Hostname()).IsUnspecified() {
			return u.Port() == strconv.Itoa(int(target.Port())) && IsAddressOfHost(target.Addr().AsSlice())
		}
		return slices.Contains(etcd.Config{}.Addresses(ctx, listen), address)
	})
}

// hasListener reports whether any program of the machine takes connections at one of the endpoints that are for the member.
func (n Node) hasListener(ctx context.Context, resolve func(context.Context, string) []string, endpoints ...string) bool {
	sockets := machine.Sockets(n.FoundOn)
	for _, endpoint := range endpoints {
		for _, address := range resolve(ctx, endpoint) {
			target, _ := netip.ParseAddrPort(address) // it has just been resolved
			takes := func(s machine.Socket) bool {
				return s.IsListening && (s.Local == target || (s.Local.Port() == target.Port() && s.Local.Addr().IsUnspecified()))
			}
			if n.listensAt(ctx, address) && slices.ContainsFunc(sockets, takes) {
				return true
			}
		}
	}
	return false
}

// IsAddressOfHost reports whether connections to ip reach a listener for all addresses of this computer.
func IsAddressOfHost(ip net.IP) bool {
	addresses, _ := net.InterfaceAddrs() // without them, only loopback is known to lead here
	return ip.IsLoopback() || slices.ContainsFunc(addresses, func(address net.Addr) bool {
		own, ok := address.(*net.IPNet)
		return ok && own.IP.Equal(ip)
	})
}
