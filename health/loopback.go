package health

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// metricActivePeers is 1 for each peer to which a member has a connection. It stays 1 for minutes
// after the peer has frozen or lost power, so it proves nothing alone.
const metricActivePeers = "etcd_network_active_peers"

// Link is the evidence about a member that advertises only loopback.
type Link struct {
	Via       string `json:"via"`            // label of the member that answers
	Connected bool   `json:"connected"`      // according to the metrics of that member
	Answers   bool   `json:"peerURLAnswers"` // to this host, during the check

	hasQuorum bool // the member that answers is alive
}

// onItsNode is why a member that advertises only loopback is left out, and what to do about it.
const onItsNode = "advertises only loopback, so run this command on its node too"

// life returns whether the member at the other end is alive.
func (l *Link) life() Life {
	switch {
	case !l.Connected:
		return Life{Evidence: l.Via + " has no connection to it"}
	case !l.Answers:
		return Life{Evidence: "its peer URL does not answer this host, although " + l.Via + " still has a connection to it"}
	case !l.hasQuorum:
		return Life{Seen: true, Evidence: "it is connected to " + l.Via + ", which serves no reads"}
	}
	return Life{Alive: true, Seen: true, Evidence: "it answers at its peer URL, and is connected to " + l.Via + ", which serves reads"}
}

// isLocalURL reports whether a URL leads every host to itself.
func isLocalURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (etcd.IsLoopback(u.Hostname()) || net.ParseIP(u.Hostname()).IsUnspecified())
}

// isOnlyOnItsNode reports whether the member is silent only because its client URLs lead to the
// host of the caller, while it runs on another one.
func (p *probe) isOnlyOnItsNode(cluster string) bool {
	isSilent := p.Listed && !p.Reachable && p.Asked() && len(p.ClientURLs) > 0
	if !isSilent || slices.ContainsFunc(p.ClientURLs, func(u string) bool { return !isLocalURL(u) }) {
		return false
	}
	neighbourAnswers := slices.ContainsFunc(p.OtherAnswers, func(o OtherAnswer) bool { return o.ClusterIDHex == cluster })
	return neighbourAnswers || !slices.ContainsFunc(p.PeerURLs, isLocalURL)
}

// askAboutLoopback marks the members that advertise only loopback, as all do in k0s, and asks a
// member that answers whether it is connected to them.
func askAboutLoopback(ctx context.Context, doors Doors, probes []*probe, cluster string, opts Options) {
	witness := slices.IndexFunc(probes, func(p *probe) bool { return p.Speaks() })
	if witness < 0 {
		witness = slices.IndexFunc(probes, func(p *probe) bool { return p.Listed && p.Reachable })
	}
	hidden := slices.DeleteFunc(slices.Clone(probes), func(p *probe) bool { return !p.isOnlyOnItsNode(cluster) })
	if witness < 0 || len(hidden) == 0 || slices.ContainsFunc(probes, func(p *probe) bool { return p.Balancer }) {
		return
	}
	via := probes[witness]
	var page Samples
	if doors.Scrape != nil {
		ctx, cancel := context.WithTimeout(ctx, opts.timeout())
		defer cancel()
		page, _ = doors.Scrape(ctx, via.Endpoint) // without it, the members count as not seen
	}
	each(hidden, func(p *probe) {
		p.LoopbackOnly, p.Error, p.hint, p.cause, p.Waiting = true, "it advertises only loopback", "", causeOther, false
		p.Certs = slices.DeleteFunc(p.Certs, func(c Certificate) bool { return c.Use != certPeer }) // the others are those of this host
		if connected, known := page.connects(via.ID, p.ID); known {
			p.Link = &Link{Via: via.Label(), Connected: connected, hasQuorum: via.Speaks()}
			p.Link.Answers = connected && p.answersPeers(ctx, doors, opts)
		}
	})
}

// answersPeers reports whether a peer URL of the member answers now.
func (p *probe) answersPeers(ctx context.Context, doors Doors, opts Options) bool {
	if len(p.Peers) > 0 || doors.Knock == nil {
		return slices.ContainsFunc(p.Peers, func(peer Peer) bool { return peer.Answers })
	}
	ctx, cancel := context.WithTimeout(ctx, opts.timeout())
	defer cancel()
	return slices.ContainsFunc(p.PeerURLs, func(u string) bool { return doors.Knock(ctx, u) == nil })
}

// connects reports whether one member has a connection to another. That is known if the page is
// that of the first member.
func (s Samples) connects(from, to uint64) (connected, known bool) {
	local, remote := fmt.Sprintf("%x", from), fmt.Sprintf("%x", to)
	for _, m := range s[metricServerID].GetMetric() {
		known = known || metricLabel(m, "server_id") == local
	}
	for _, m := range s[metricActivePeers].GetMetric() {
		if metricLabel(m, "Local") == local && metricLabel(m, "Remote") == remote {
			connected = m.GetGauge().GetValue() > 0
		}
	}
	return connected, known
}

// loopbackOnly judges a member that can only be asked on its own node.
func (j *judge) loopbackOnly(m Member) {
	switch {
	case m.Link == nil:
		j.find(Warning, m.Label(), problem.OnlyOnItsNode, "run this command on its node, or make the metrics of the local member readable with --metrics-urls", "not seen: %s", m.Error)
	case !m.Life().Seen:
		j.find(Warning, m.Label(), problem.NoAnswer, "check on its node that etcd runs, and that it reaches the other members (peer URLs)", "%s", m.Life().Evidence)
	default:
		j.gap(m.Label(), KindSpace, onItsNode)
	}
	for _, kind := range j.opts.Require {
		if kind != KindHash && kind != KindMembers { // these are about the whole cluster
			j.gap(m.Label(), kind, onItsNode)
		}
	}
}
