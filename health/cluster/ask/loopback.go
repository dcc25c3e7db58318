package ask

import (
	"context"
	"net"
	"net/url"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// isLocalURL reports whether a URL leads every host to itself.
func isLocalURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (etcd.IsLoopback(u.Hostname()) || net.ParseIP(u.Hostname()).IsUnspecified())
}

// isOnlyOnItsNode reports whether the member is silent only because its client URLs lead to the
// host of the caller, while it runs on another one.
func (p *probe) isOnlyOnItsNode(clusterID string) bool {
	isSilent := p.Listed && !p.Reachable && p.Asked() && len(p.ClientURLs) > 0
	if !isSilent || slices.ContainsFunc(p.ClientURLs, func(u string) bool { return !isLocalURL(u) }) {
		return false
	}
	neighbourAnswers := slices.ContainsFunc(p.OtherAnswers, func(o cluster.OtherAnswer) bool { return o.ClusterIDHex == clusterID })
	return neighbourAnswers || !slices.ContainsFunc(p.PeerURLs, isLocalURL)
}

// askAboutLoopback marks the members that advertise only loopback, as all do in k0s, and asks a
// member that answers whether it is connected to them.
func askAboutLoopback(ctx context.Context, access Access, probes []*probe, clusterID string, opts cluster.Options) {
	witness := slices.IndexFunc(probes, func(p *probe) bool { return p.Speaks() })
	if witness < 0 {
		witness = slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable })
	}
	hidden := slices.DeleteFunc(slices.Clone(probes), func(p *probe) bool { return !p.isOnlyOnItsNode(clusterID) })
	if witness < 0 || len(hidden) == 0 || slices.ContainsFunc(probes, func(p *probe) bool { return p.Balancer }) {
		return
	}
	via := probes[witness]
	var page cluster.Samples
	if access.Scrape != nil {
		ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
		defer cancel()
		page, _ = access.Scrape(ctx, via.Endpoint) // without it, the members count as not seen
	}
	each(hidden, func(p *probe) {
		p.LoopbackOnly, p.Error, p.Hint, p.Cause, p.Waiting = true, "it advertises only loopback", "", cluster.CauseOther, false
		p.Certs = slices.DeleteFunc(p.Certs, func(c cluster.Certificate) bool { return c.Use != cluster.CertPeer }) // the others are those of this host
		if connected, known := page.Connects(via.ID, p.ID); known {
			p.Link = &cluster.Link{Via: via.Label(), Connected: connected, HasQuorum: via.Speaks()}
			p.Link.Answers = connected && p.answersPeers(ctx, access, opts)
		}
	})
}

// answersPeers reports whether a peer URL of the member answers now.
func (p *probe) answersPeers(ctx context.Context, access Access, opts cluster.Options) bool {
	if len(p.Peers) > 0 || access.Ping == nil {
		return slices.ContainsFunc(p.Peers, func(peer cluster.Peer) bool { return peer.Answers })
	}
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout())
	defer cancel()
	return slices.ContainsFunc(p.PeerURLs, func(u string) bool { return access.Ping(ctx, u) == nil })
}
