package peerports

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Ports are the ways to the other nodes. A peer port answers without quorum and without a user.
type Ports struct {
	// AskPeer returns the cluster of the member at a peer URL.
	AskPeer func(ctx context.Context, peerURL string) (etcd.Roster, error)
	// Timeout limits a request. Patience, if set, limits its connection, so that a machine that is off costs less time.
	Timeout, Patience time.Duration

	// Ping, if set, returns nil if a server answers at a URL, even if it refuses the caller.
	Ping func(ctx context.Context, url string) error
	// Dial opens a client for one endpoint. Only the requests to client ports need it, and Ping.
	Dial func(ctx context.Context, endpoint string) (Client, error)
	// LogsIn means that Dial sends a password.
	LogsIn bool
}

// Known is whom a node asks.
type Known struct {
	Node distro.Node
	Past distro.Past
	// Peers are the nodes to ask, each with its tie, the closest first.
	Peers Scan
	// Skip are members that the caller has asked in another way.
	Skip []Peer
}

// With returns k with further peers, unless it has their addresses.
func (k Known) With(tie Tie, peers ...Peer) Known {
	for _, peer := range peers {
		if !peer.IsAmong(k.Peers.Peers()) && !peer.IsAmong(k.Skip) {
			k.Peers = append(slices.Clip(k.Peers), Observation{Peer: peer, Tie: tie})
		}
	}
	return k
}

// WithPast returns k with all nodes that the files of the node name, and with the hosts that connect to its peer port. A
// new data directory knows none of the old peers.
func (k Known) WithPast() Known {
	k = k.With(Former, k.Past.Peers...)
	for _, url := range k.Node.PossiblePeers() {
		k = k.With(Caller, Peer{PeerURLs: []string{url}})
	}
	return k
}

// Ask asks some peers at the same time.
func (p Ports) Ask(ctx context.Context, peers ...Peer) Scan {
	wanted := make(Scan, len(peers))
	for i, peer := range peers {
		wanted[i].Peer = peer
	}
	return p.askAll(ctx, wanted)
}

// AskKnown asks the known peers, and finds out which of the answers have to do with this node.
func (p Ports) AskKnown(ctx context.Context, k Known) Scan { return k.relate(p.askAll(ctx, k.Peers)) }

// AskAround is AskKnown, and then asks the further members that their clusters list. kubeadm tells a node only of the
// members that have joined before it.
func (p Ports) AskAround(ctx context.Context, k Known) Scan {
	first := p.AskKnown(ctx, k)
	k.Past.Names = slices.Clone(k.Past.Names)
	for _, seen := range first.Answered().Related() {
		k = k.With(seen.Tie.ofListed(), Others(k.Node, seen.Members)...)
		for _, m := range seen.Members {
			k.Past.Names = append(k.Past.Names, m.Name)
		}
	}
	return k.relate(append(first, p.askAll(ctx, k.Peers[len(first):])...))
}

// replayPause lets a member finish its start, in which it goes through the earlier member lists of its cluster. So one
// answer is not enough to show another cluster.
const replayPause = 200 * time.Millisecond

// Scan is AskAround with what the client ports add, and without the clusters that have nothing to do with this node.
func (p Ports) Scan(ctx context.Context, k Known) Scan {
	s := p.AskAround(ctx, k).Related()
	if len(s.Sides()) > 1 && sleep.For(ctx, replayPause) == nil {
		s = p.AskAround(ctx, k).Related()
	}
	p.Inquire(ctx, s)
	return s
}

// relate marks the answers of clusters that this node does not recognize.
//
// All answers with the ID of a recognized cluster count, because a copy of a member's data can overwrite a name. Any host
// can connect to the peer port, so the cluster of a caller has to list this node.
func (k Known) relate(s Scan) Scan {
	isRecognized := func(seen Observation) bool {
		if seen.Tie == Caller {
			return seen.Lists(k.Node.PeerURLs)
		}
		return seen.Tie == Own || k.Past.Recognizes(seen.Roster, k.Node.PeerURLs)
	}
	recognized := s.Answered().Where(isRecognized)
	for i, seen := range s {
		hasItsID := func(other Observation) bool {
			return seen.Tie != Caller && other.Tie != Own && other.Cluster == seen.Cluster
		}
		s[i].IsUnrelated = seen.Err == nil && !isRecognized(seen) && !slices.ContainsFunc(recognized, hasItsID)
	}
	return s
}

// askAll asks at the same time, so that a peer that hangs takes no time from the others.
func (p Ports) askAll(ctx context.Context, wanted Scan) Scan {
	all := slices.Clone(wanted)
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() {
			s := &all[i]
			for _, s.URL = range s.PeerURLs {
				s.Roster, s.State, s.Err = p.askAt(ctx, s.URL)
				if s.Err == nil {
					break
				}
			}
			s.Name = cmp.Or(s.Name, s.ownName())
		})
	}
	wg.Wait()
	return all
}

func (p Ports) askAt(ctx context.Context, peerURL string) (etcd.Roster, State, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var hasDialed, isConnected atomic.Bool
	if p.Patience > 0 {
		defer time.AfterFunc(p.Patience, func() {
			if !isConnected.Load() {
				cancel()
			}
		}).Stop()
	}
	roster, err := p.AskPeer(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectStart: func(_, _ string) { hasDialed.Store(true) },
		ConnectDone:  func(_, _ string, err error) { isConnected.CompareAndSwap(false, err == nil) },
	}), peerURL)
	switch {
	case err == nil:
		return roster, Runs, nil
	case errors.Is(err, syscall.ECONNREFUSED):
		return roster, Stopped, err
	case !hasDialed.Load(): // as when its name does not resolve
	case !isConnected.Load():
		return roster, Off, err
	case ctx.Err() != nil:
		return roster, Hangs, err
	case p.Ping != nil && p.Ping(ctx, peerURL) == nil: // it refuses the certificate of this host
		return roster, Runs, err
	}
	return roster, Unclear, err
}

// Others returns each member of some lists once that is not on a node, with a name and a client URL.
func Others(n distro.Node, lists ...[]Peer) (all []Peer) {
	listed := slices.Concat(lists...)
	for _, member := range listed {
		p := member
		if len(p.PeerURLs) == 0 || p.IsAmong(all) || p.IsAt(n.PeerURLs) {
			continue
		}
		if !slices.ContainsFunc(n.PeerURLs, IsLoopback) { // then loopback means this node
			if IsLoopback(p.PeerURLs[0]) {
				continue
			}
			p.ClientURLs = slices.DeleteFunc(slices.Clone(p.ClientURLs), IsLoopback)
		}
		p.Name = member.Node(listed)
		if member.HasNameOfCopy(listed) {
			p.ClientURLs = nil
		}
		if url, ok := n.ClientURLAt(p.Host()); ok && len(p.ClientURLs) == 0 {
			p.ClientURLs = []string{url}
		}
		all = append(all, p)
	}
	return all
}

// IsLoopback reports whether a URL leads every host to itself.
func IsLoopback(url string) bool {
	host := etcd.HostOf(url)
	return etcd.IsLoopback(host) || net.ParseIP(host).IsUnspecified()
}
