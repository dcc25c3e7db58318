package health

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// awaited is what this host finds at the peer URLs that a waiting member knows.
type awaited struct {
	own     sighting   // the answer of the member itself
	silent  []string   // the URLs that do not answer
	foreign []sighting // the answers of other clusters
}

// hasMoved reports whether the member answers at an address that is not in its list, and nobody at those that are.
func (a *awaited) hasMoved() bool {
	return !a.own.lists([]string{a.own.url}) && len(a.silent) == len(a.own.peerURLs())
}

// peerURLs returns those of all members that are not Unix sockets.
func (s sighting) peerURLs() (urls []string) {
	for _, m := range s.Members {
		urls = append(urls, m.PeerURLs...)
	}
	slices.Sort(urls)
	return slices.DeleteFunc(urls, func(u string) bool { return !strings.HasPrefix(u, "http") })
}

func (m Member) servesPeers() bool {
	return slices.ContainsFunc(m.Peers, func(peer Peer) bool { return peer.Answers })
}

// isWaiting reports whether a silent member has not joined a quorum since its start. Until then,
// etcd serves its peers, and only listens on its client port. A paused process serves neither, and
// a busy one returns its version on both.
func (p *probe) isWaiting(ctx context.Context, doors Doors) bool {
	isDirect := !p.Listed || HasURL(p.ClientURLs, p.Endpoint) || doors.Local.serves(p.Member)
	if !p.servesPeers() || !isDirect || !p.hangs() {
		return false
	}
	target := p.Endpoint
	if i := slices.IndexFunc(p.ClientURLs, func(u string) bool { return HasURL([]string{u}, target) }); i >= 0 {
		target = p.ClientURLs[i] // with its scheme
	}
	err := knock(ctx, doors, target)
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// examineWait finds out whom a silent member waits for.
func (p *probe) examineWait(ctx context.Context, doors Doors, opts Options) {
	if !doors.asksPeers() || !p.hangs() {
		return
	}
	isUnknown := !p.Listed && (opts.Previous == nil || opts.Previous.first == nil)
	if isUnknown && !p.servesPeers() {
		p.Peers = append(p.Peers, p.findPeerPort(ctx, doors)...)
		p.Waiting = p.isWaiting(ctx, doors)
	}
	if !p.Waiting {
		return
	}
	at := p.Peers[slices.IndexFunc(p.Peers, func(peer Peer) bool { return peer.Answers })].URL
	own := askPeers(ctx, doors, []string{at})[0]
	urls := own.peerURLs()
	if len(urls) == 0 {
		return
	}
	knocks := make([]error, len(urls)) // a peer that refuses the certificate of this host still runs
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() { knocks[i] = knock(ctx, doors, u) })
	}
	answers := askPeers(ctx, doors, urls)
	wg.Wait()
	p.awaited = &awaited{own: own}
	for i, s := range answers {
		if s.err != nil && knocks[i] != nil {
			p.awaited.silent = append(p.awaited.silent, s.url)
		} else if s.err == nil && s.Cluster != own.Cluster {
			p.awaited.foreign = append(p.awaited.foreign, s)
		}
	}
}

// findPeerPort looks for the member of an endpoint at the next port, where etcd usually serves its peers. An answer
// counts only if it lists a member with these two ports.
func (p *probe) findPeerPort(ctx context.Context, doors Doors) []Peer {
	host, port, _ := net.SplitHostPort(etcd.HostPort(p.Endpoint))
	number, err := strconv.Atoi(port)
	if err != nil { // a Unix socket
		return nil
	}
	peerPort := strconv.Itoa(number + 1)
	var urls []string
	for _, h := range addressesOf(host) {
		urls = append(urls, "https://"+net.JoinHostPort(h, peerPort), "http://"+net.JoinHostPort(h, peerPort))
	}
	hasPort := func(urls []string, port string) bool {
		return slices.ContainsFunc(urls, func(u string) bool { return strings.HasSuffix(etcd.HostPort(u), ":"+port) })
	}
	fits := func(m etcd.RosterMember) bool {
		return hasPort(m.PeerURLs, peerPort) && (len(m.ClientURLs) == 0 || hasPort(m.ClientURLs, port))
	}
	for _, s := range askPeers(ctx, doors, urls) {
		if slices.ContainsFunc(s.Members, fits) {
			return []Peer{{URL: s.url, Answers: true}}
		}
	}
	return nil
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

// peersNext is the next step if members run, but do not reach each other.
const peersNext = "check the peer URLs, the peer certificates and the network between the members, and their etcd logs"

// waiting reports a member that waits for its peers since its start.
func (j *judge) waiting(m Member) {
	severity, evidence := Warning, "runs, but serves no clients: it waits for its peers since its start"
	next := peersNext + "; a restart does not help"
	switch {
	case j.facts.Cluster.Voters == 0:
		next = startingNext + "\nif they run, " + peersNext
	case running(j.facts.Members) < j.facts.Cluster.Quorum:
		next = startingNext
	}
	if a := m.awaited; a != nil {
		if len(a.silent) > 0 {
			evidence += "; this host gets no answer at " + oneLine(strings.Join(a.silent, ", "))
		}
		switch {
		case len(a.foreign) > 0 && !m.Listed: // with a member list, that is a problem of the other member
			severity = Critical
			evidence += "; ANOTHER CLUSTER answers at " + oneLine(a.foreign[0].url) + ": " + a.foreign[0].describe(a.own.Cluster)
			next = "at a first start, all members need the same --initial-cluster and --initial-cluster-token, and empty data directories\n" +
				"otherwise, find out which cluster has the data, and replace the members of the other one; see:" + hint.Topic("recovery")
		case a.hasMoved():
			evidence += "; it listens at " + a.own.url + ", which is not in its member list"
			next = "if the members have moved, give a majority their old addresses back: etcd changes a peer URL only with quorum\n" +
				"if that is impossible, restore the cluster from a data directory with the new URLs; see \"Quorum is lost\" in:" + hint.Topic("recovery")
		}
	}
	j.find(severity, m.Label(), KindReach, next, "%s", evidence)
}
