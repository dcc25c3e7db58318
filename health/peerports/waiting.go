package peerports

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// This file is for a member that waits for a quorum. It serves no clients, so only its peer port has the member list.

// A Wait is what this host finds at the peer URLs that a waiting member lists.
type Wait struct {
	Own         Observation // the answer of the member itself
	Scan        Scan        // of its members
	Silent      []string    // the URLs that do not answer
	OtherScheme []string    // the URLs that answer only with https instead of http, or the reverse; they are not silent
	Foreign     Scan        // the answers with another cluster ID
}

// HasMoved reports whether the member answers at an address that is not in its list, and no member at those that are.
func (w *Wait) HasMoved() bool {
	return !w.Own.Lists(w.Own.PeerURLs) && len(w.Silent) == len(networkURLs(w.Own.Members))
}

// WaitAt returns whom the member at a peer URL waits for, or nil if it does not say.
func (p Ports) WaitAt(ctx context.Context, peerURL string) *Wait {
	w := &Wait{Own: p.askURLs(ctx, peerURL)[0]}
	urls := networkURLs(w.Own.Members)
	if len(urls) == 0 {
		return nil
	}
	answers := p.askURLs(ctx, urls...)
	others := p.askWithOtherScheme(ctx, answers)
	for i, seen := range answers {
		switch {
		case others[i].URL != "" && others[i].State == Runs:
			w.OtherScheme = append(w.OtherScheme, seen.URL)
		case seen.State != Runs:
			w.Silent = append(w.Silent, seen.URL)
		case seen.Err == nil && seen.Cluster != w.Own.Cluster:
			w.Foreign = append(w.Foreign, seen)
		}
	}
	for _, m := range w.Own.Members {
		seen := answers.At(m)
		seen.Peer, seen.IsWaiting = m, true // no member is known to serve
		seen.Name = m.Node(w.Own.Members)
		w.Scan = append(w.Scan, seen)
	}
	return w
}

// PeerURLBeside looks for the member of an endpoint at the next port, where etcd usually serves its peers. An answer counts
// if it lists a member with these two ports, or no member with this peer port, as after a move to other ports.
func (p Ports) PeerURLBeside(ctx context.Context, endpoint string) (peerURL string, isFound bool) {
	host, port, _ := net.SplitHostPort(etcd.HostPort(endpoint))
	number, err := strconv.Atoi(port)
	if err != nil { // a Unix socket
		return "", false
	}
	peerPort := strconv.Itoa(number + 1)
	var urls []string
	for _, h := range addressesOf(host) {
		urls = append(urls, "https://"+net.JoinHostPort(h, peerPort))
	}
	hasPort := func(urls []string, port string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return strings.HasSuffix(etcd.HostPort(u), ":"+port) })
	}
	fits := func(m Peer) bool {
		return hasPort(m.PeerURLs, peerPort) && (len(m.ClientURLs) == 0 || hasPort(m.ClientURLs, port))
	}
	answers := p.askURLs(ctx, urls...)
	for _, seen := range slices.Concat(answers, p.askWithOtherScheme(ctx, answers)) {
		hasMoved := len(seen.Members) > 0 && !hasPort(networkURLs(seen.Members), peerPort)
		if hasMoved || slices.ContainsFunc(seen.Members, fits) {
			return seen.URL, true
		}
	}
	return "", false
}

// askWithOtherScheme asks again where a port has not understood the request. The other observations stay empty, because
// etcd logs clear text at a TLS port like the fault of a peer.
func (p Ports) askWithOtherScheme(ctx context.Context, answers Scan) Scan {
	peers := make([]Peer, len(answers))
	for i, seen := range answers {
		if seen.State == Unclear {
			peers[i].PeerURLs = []string{WithOtherScheme(seen.URL)}
		}
	}
	return p.Ask(ctx, peers...)
}

func (p Ports) askURLs(ctx context.Context, urls ...string) Scan {
	peers := make([]Peer, len(urls))
	for i, url := range urls {
		peers[i].PeerURLs = []string{url}
	}
	return p.Ask(ctx, peers...)
}

// networkURLs returns the peer URLs of some members that are not Unix sockets.
func networkURLs(members []Peer) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.PeerURLs...)
	}
	slices.Sort(urls)
	return slices.DeleteFunc(urls, func(u string) bool { return !strings.HasPrefix(u, "http") })
}

// WithOtherScheme exchanges http and https in a URL.
func WithOtherScheme(url string) string {
	if rest, ok := strings.CutPrefix(url, "https://"); ok {
		return "http://" + rest
	}
	return "https://" + strings.TrimPrefix(url, "http://")
}

// addressesOf returns the host. For loopback, where peers are rarely served, it adds the first addresses of this machine.
func addressesOf(host string) []string {
	const most = 8 // a node can have an address for each Service
	hosts := []string{host}
	if !etcd.IsLoopback(host) {
		return hosts
	}
	own, _ := net.InterfaceAddrs() // without them, the member only counts as silent
	for _, address := range own {
		if ip, ok := address.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() && len(hosts) < most {
			hosts = append(hosts, ip.IP.String())
		}
	}
	return hosts
}
