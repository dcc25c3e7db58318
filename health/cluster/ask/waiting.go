package ask

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
)

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// isWaiting reports whether a silent member has not joined a quorum since its start. Until then,
// etcd serves its peers, and only listens on its client port. A paused process serves neither, and
// a busy one returns its version on both.
func (p *probe) isWaiting(ctx context.Context, access Access) bool {
	isDirect := !p.Listed || p.Advertises(p.Endpoint) || access.Local.Serves(p.Member)
	runs := p.ServesPeers() || p.HasMovedPeer()
	if !runs || !isDirect || !p.Hangs() {
		return false
	}
	target := p.Endpoint
	if i := slices.IndexFunc(p.ClientURLs, func(u string) bool { return cluster.HasURL([]string{u}, target) }); i >= 0 {
		target = p.ClientURLs[i] // with its scheme
	}
	return isTimeout(ping(ctx, access, target))
}

// addWait adds whom a silent member waits for.
func (p *probe) addWait(ctx context.Context, access Access, opts cluster.Options) {
	p.IsLeaderless = p.MayAwaitLogin && !p.Waiting && access.IsLeaderless != nil && access.IsLeaderless(ctx, p.Endpoint)
	if !access.asksPeers() || (!p.Hangs() && !p.IsLeaderless) {
		return
	}
	ports := access.ports(pingTimeout)
	isUnknown := !p.Listed && (opts.Previous == nil || opts.Previous.FirstCluster == nil)
	if (isUnknown || p.IsLeaderless) && !p.ServesPeers() {
		if url, isFound := ports.PeerURLBeside(ctx, p.Endpoint); isFound {
			p.Peers = append(p.Peers, cluster.Peer{URL: url, Answers: true})
		}
		p.Waiting = p.isWaiting(ctx, access)
	}
	if (p.Waiting || p.IsLeaderless) && p.ServesPeers() { // otherwise its peer URL has moved, or is unknown
		p.Awaited = ports.WaitAt(ctx, p.Peers[slices.IndexFunc(p.Peers, func(peer cluster.Peer) bool { return peer.Answers })].URL)
	}
}
