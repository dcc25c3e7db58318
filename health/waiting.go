package health

import (
	"context"
	"errors"
	"os"
	"slices"
)

func (m Member) servesPeers() bool {
	return slices.ContainsFunc(m.Peers, func(peer Peer) bool { return peer.Answers })
}

// movedPeer returns a peer URL that the member serves elsewhere, if it answers at none of its own.
func (m Member) movedPeer() (Peer, bool) {
	i := slices.IndexFunc(m.Peers, func(peer Peer) bool { return peer.MovedTo != "" })
	if i < 0 || m.servesPeers() {
		return Peer{}, false
	}
	return m.Peers[i], true
}

func (m Member) hasMovedPeer() bool {
	_, hasMoved := m.movedPeer()
	return hasMoved
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// isWaiting reports whether a silent member has not joined a quorum since its start. Until then,
// etcd serves its peers, and only listens on its client port. A paused process serves neither, and
// a busy one returns its version on both.
func (p *probe) isWaiting(ctx context.Context, doors Doors) bool {
	isDirect := !p.Listed || p.advertises(p.Endpoint) || doors.Local.serves(p.Member)
	runs := p.servesPeers() || p.hasMovedPeer()
	if !runs || !isDirect || !p.hangs() {
		return false
	}
	target := p.Endpoint
	if i := slices.IndexFunc(p.ClientURLs, func(u string) bool { return HasURL([]string{u}, target) }); i >= 0 {
		target = p.ClientURLs[i] // with its scheme
	}
	return isTimeout(knock(ctx, doors, target))
}

// addWait adds whom a silent member waits for.
func (p *probe) addWait(ctx context.Context, doors Doors, opts Options) {
	p.IsLeaderless = p.MayAwaitLogin && !p.Waiting && doors.IsLeaderless != nil && doors.IsLeaderless(ctx, p.Endpoint)
	if !doors.asksPeers() || (!p.hangs() && !p.IsLeaderless) {
		return
	}
	ports := doors.ports(knockTimeout)
	isUnknown := !p.Listed && (opts.Previous == nil || opts.Previous.first == nil)
	if (isUnknown || p.IsLeaderless) && !p.servesPeers() {
		if url, isFound := ports.PeerURLBeside(ctx, p.Endpoint); isFound {
			p.Peers = append(p.Peers, Peer{URL: url, Answers: true})
		}
		p.Waiting = p.isWaiting(ctx, doors)
	}
	if (p.Waiting || p.IsLeaderless) && p.servesPeers() { // otherwise its peer URL has moved, or is unknown
		p.awaited = ports.WaitAt(ctx, p.Peers[slices.IndexFunc(p.Peers, func(peer Peer) bool { return peer.Answers })].URL)
	}
}
