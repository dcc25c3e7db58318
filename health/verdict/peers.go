package verdict

import (
	"cmp"
	"fmt"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// isCutOff reports whether the members with metrics all lack a connection to a member. Unlike a
// connection from this host, that does not depend on a firewall around the cluster.
func (j *judge) isCutOff(m cluster.Member) (cutOff bool) {
	for _, other := range j.facts.Members {
		if other.ID == m.ID || other.Metrics == nil {
			continue
		}
		connected, known := other.Metrics.Last.Connects(other.ID, m.ID)
		if connected {
			return false
		}
		cutOff = cutOff || known
	}
	return cutOff
}

// peerURLs judges the peer URLs of a member that answers its clients, but not there.
func (j *judge) peerURLs(m cluster.Member) {
	if !m.Listed || !m.Reachable || len(m.Peers) == 0 || m.ServesPeers() {
		return
	}
	if whyAlone(j.facts, m) != "" || (m.HasDefaultPeerURL() && len(j.facts.Rivals()) > 0) { // an update on each node would only hide that
		return
	}
	peer, isLocal := m.Peers[0], j.facts.Local.Serves(m)
	evidence := peerFailure(peer)
	next := j.toRepairPeerURL(m, peer)
	hasNewAddress := peer.MovedTo != "" && peer.MovedTo != peerports.WithOtherScheme(peer.URL)
	oldHost := cluster.OneLine(etcd.HostOf(peer.URL))
	// Through a tunnel or from outside a container, the peer URL means something else.
	isDirect := isLocal || (m.Advertises(m.Endpoint) && peer.URL != etcd.DefaultPeerURL)
	isDead := peer.MovedTo != "" || (peer.Refused && isDirect)
	switch {
	case isLocal && hasNewAddress && m.HasDefaultPeerURL() && !j.mayLackQuorum():
		update := hint.Step{Why: "correct the URL, as after a restore without flags", Command: hint.ShellLine("etcdkit", "member", "update", m.IDHex, "--peer-urls", peer.MovedTo)}
		j.advise(problem.Warning, m.Label(), problem.DeadPeerURL, hint.Steps{update}, "%s", evidence)
	case isLocal && hasNewAddress && peer.Refused && oldHost != etcd.HostOf(peer.MovedTo) && j.facts.Local.Node.Operable():
		// A machine still answers at the old address, so this node cannot tell a move from a copy.
		stop := hint.Steps{{If: distro.StillHasEtcd(oldHost), Why: "this node runs a copy of its data, so stop it here", Command: j.facts.Local.Node.Advice.Stop}}
		visit := hint.Step{Where: hint.OnNodes(oldHost), Why: "find out how to start the original", Command: "etcdkit health"}
		j.advise(problem.Warning, m.Label(), problem.DeadPeerURL, append(stop, visit).Or(next...), "%s", evidence)
	case j.isCutOff(m):
		j.advise(problem.Warning, m.Label(), problem.DeadPeerURL, next, "%s; the other members cannot connect to it", evidence)
	case isDead && !m.Life().Alive, isLocal && hasNewAddress:
		j.advise(problem.Warning, m.Label(), problem.DeadPeerURL, next, "%s", evidence)
	case isDead && len(j.facts.Listed()) == 1:
		j.advise(problem.Info, m.Label(), problem.DeadPeerURL, next, "%s; no other member could join", evidence)
	}
}

// peerFailure describes a peer URL that does not answer.
func peerFailure(p cluster.Peer) string {
	text := fmt.Sprintf("its peer URL %s does not answer", p.URL)
	if p.MovedTo != "" {
		text += ", but " + p.MovedTo + " does"
	}
	return text
}

// toRepairPeerURL returns the steps for a member that does not answer at a peer URL.
func (j *judge) toRepairPeerURL(m cluster.Member, peer cluster.Peer) hint.Steps {
	const firewall = "check its --listen-peer-urls and the firewall between the members"
	switch {
	case !j.mayLackQuorum():
		update := hint.ShellLine("etcdkit", "member", "update", m.IDHex, "--peer-urls", cmp.Or(peer.MovedTo, "URL"))
		return hint.Steps{{If: "its address has changed", Why: "update it in the cluster", Command: update}}.Or(hint.Step{Why: firewall})
	case peer.MovedTo != "":
		return hint.Prose(listedURLsNext)
	}
	return hint.Prose(firewall + "; if its address has changed, move it back to the old address, because etcd changes a peer URL only with quorum")
}

// listedURLsNext is the next step without quorum, if members serve their peers at other URLs than the listed ones.
const listedURLsNext = "on each member, give --listen-peer-urls the scheme and the address that the member list has, keep the certificates, and restart etcd\n" +
	"when the cluster has quorum, change one member at a time: first its peer URL with \"member update\", and then its settings"

// peerCerts judges whether the other members can accept the peer certificate of a member. Flags
// that this host cannot see may excuse each fault, so they are warnings only while replication fails.
func (j *judge) peerCerts(m cluster.Member) {
	const next = "give the member its own peer certificate (--peer-cert-file): for the host of its peer URL, from the CA of the other members, with the usages serverAuth and clientAuth"
	fails := !m.Life().Alive || j.isCutOff(m)
	for _, c := range m.Certs {
		switch {
		case c.Use != cluster.CertPeer || c.Authority == "": // --peer-auto-tls verifies nothing
		case c.WrongHost != "" && fails:
			j.find(problem.Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is for another host: %s", c.URL, c.WrongHost)
		case c.WrongHost != "":
			j.find(problem.Info, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is for another host, so the next connection may fail: %s", c.URL, c.WrongHost)
		case fails && c.LacksUsage != "":
			j.find(problem.Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s lacks the usage %s", c.URL, c.LacksUsage)
		case fails && j.hasOtherAuthority(m, c):
			j.find(problem.Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is from another CA (%s) than those of the other members", c.URL, c.Issuer)
		}
	}
}

// hasOtherAuthority reports whether peer certificates of other members are known, and none is from the CA of c.
func (j *judge) hasOtherAuthority(m cluster.Member, c cluster.Certificate) (differs bool) {
	for _, other := range j.facts.Members {
		for _, o := range other.Certs {
			if o.Use != cluster.CertPeer || other.Label() == m.Label() {
				continue
			}
			if o.Authority == c.Authority {
				return false
			}
			differs = true
		}
	}
	return differs
}
