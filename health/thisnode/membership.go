package thisnode

import (
	"net/url"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// membership compares the settings of the node with what the member list says about its member. etcd reads the flags
// --initial-... only at its first start, so the two can differ without any message.
func (f Facts) membership() []problem.Problem {
	if !f.Member.Listed || f.Node.EtcdFlags == nil {
		return nil
	}
	return slices.Concat(f.changedScheme(), f.peerPortForClients())
}

// changedScheme reports a member that serves its peers at the stored port, but only with the other scheme.
func (f Facts) changedScheme() []problem.Problem {
	var listeners []*url.URL
	for text := range strings.SplitSeq(f.Node.EtcdFlags["listen-peer-urls"], ",") {
		if u, err := url.Parse(strings.TrimSpace(text)); err == nil {
			listeners = append(listeners, u)
		}
	}
	// The settings may have been edited for the next restart, so a peer URL that still answers is not reported.
	if slices.ContainsFunc(f.Member.Peers, func(p cluster.Peer) bool { return p.Answers }) || len(f.Member.PeerURLs) != 1 {
		return nil
	}
	stored, err := url.Parse(f.Member.PeerURLs[0])
	isMeantForOthers := len(f.Node.ConfiguredPeers()) > 0 || (len(f.Node.PeerURLs) > 0 && !isLoopback(f.Node.PeerURLs[0]))
	isClusterOfItsOwn := !f.HasPeers && isLoopback(f.Member.PeerURLs[0]) && isMeantForOthers // package verdict has the steps
	if err != nil || isClusterOfItsOwn {
		return nil
	}
	listeners = slices.DeleteFunc(listeners, func(l *url.URL) bool { return l.Port() == "" || l.Port() != stored.Port() })
	if len(listeners) == 0 || slices.ContainsFunc(listeners, func(l *url.URL) bool { return l.Scheme == stored.Scheme }) {
		return nil
	}
	severity, served := problem.Warning, listeners[0].Scheme+"://"+stored.Host
	if !f.HasPeers { // no other member uses the URL
		severity = problem.Info
	}
	next := "etcd changes a peer URL only with quorum, so put " + shown(stored.Scheme) + " back in --listen-peer-urls" + inSettings(f.Node) +
		", keep the certificates, and restart the member"
	if f.HasQuorum {
		next = "if all members have peer certificates, update the member list:" +
			hint.Command("etcdkit", "member", "update", f.Member.IDHex, "--peer-urls", served)
	}
	return find(severity, problem.PeerScheme, next, "it listens for its peers with %s, but the member list has %s", shown(listeners[0].Scheme), shown(stored.String()))
}

// peerPortForClients reports a member that sends its clients to its peer port. Clients on its node do not notice that.
func (f Facts) peerPortForClients() []problem.Problem {
	for _, client := range f.Member.ClientURLs {
		isSamePort := func(peer string) bool { return etcd.HostPort(peer) == etcd.HostPort(client) }
		if slices.ContainsFunc(f.Member.PeerURLs, isSamePort) {
			return find(problem.Warning, problem.PeerPortForClients, "set --advertise-client-urls to an address of --listen-client-urls"+inSettings(f.Node)+", and restart the member",
				"it advertises its peer URL %s to clients", shown(client))
		}
	}
	return nil
}

// sharedName reports settings that give several members the name of this one. etcd takes them for one member with
// several peer URLs, and complains about the URLs.
func (f Facts) sharedName() []problem.Problem {
	if !f.hasFailed() || !strings.Contains(f.failure.text, "--initial-cluster has") {
		return nil
	}
	count := 0
	for entry := range strings.SplitSeq(f.Node.InitialCluster, ",") {
		if strings.HasPrefix(strings.TrimSpace(entry), f.Node.MemberName+"=") {
			count++
		}
	}
	if count < 2 {
		return nil
	}
	return find(problem.Warning, problem.RepeatedName, f.edit("on each node, give the member a name of its own, both in --name and in --initial-cluster").String(),
		"--initial-cluster has the name %s %d times", shown(f.Node.MemberName), count)
}
