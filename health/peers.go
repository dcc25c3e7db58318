package health

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Peer is the result of a connection from this host to a peer URL of a member.
type Peer struct {
	URL     string `json:"url"`
	Answers bool   `json:"answers"`
	// MovedTo is where the member answers its peers instead, if that is known.
	MovedTo string `json:"movedTo,omitempty"`

	refused bool
}

// knockTimeout limits a connection that is not needed for the verdict: a firewall often hides peer ports.
const knockTimeout = time.Second

// knock returns nil if a server answers at a URL.
func knock(ctx context.Context, doors Doors, target string) error {
	ctx, cancel := context.WithTimeout(ctx, knockTimeout)
	defer cancel()
	return doors.Knock(ctx, target)
}

// Knocker returns a Doors.Knock that connects with dial and cfg.
func Knocker(cfg *tls.Config, dial func(ctx context.Context, network, addr string) (net.Conn, error)) func(context.Context, string) error {
	return func(ctx context.Context, target string) error {
		if strings.HasPrefix(target, "https://") {
			_, err := Handshaker(cfg, dial)(ctx, target)
			return err
		}
		return answersHTTP(ctx, etcd.HostPort(target), dial)
	}
}

// answersHTTP asks for the version, which etcd returns without its database and without quorum.
func answersHTTP(ctx context.Context, host string, dial func(ctx context.Context, network, addr string) (net.Conn, error)) error {
	conn, err := dial(ctx, "tcp", host)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := io.WriteString(conn, "GET /version HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, 1<<16)), nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// likelyPeerURLs returns the peer URLs of the member. Without a member list, they are the
// configured ones of the local member, or etcd's default.
func (p *probe) likelyPeerURLs(local Local) []string {
	switch {
	case p.Listed && len(p.ClientURLs) == 0: // it has never started
		return nil
	case p.Listed || p.Reachable:
		return p.PeerURLs
	case !p.hangs():
		return nil
	case local.serves(p.Member) && len(local.PeerURLs) > 0:
		return local.PeerURLs
	}
	if host, ok := strings.CutSuffix(p.Endpoint, ":2379"); ok && strings.Contains(host, "://") && !isLocalURL(p.Endpoint) {
		return []string{host + ":2380"}
	}
	return nil
}

// peers returns whether the peer URLs answer. The handshakes have already tried those with TLS.
func (p *probe) peers(ctx context.Context, doors Doors, tried map[string]error) (all []Peer) {
	if doors.Handshake == nil || doors.Knock == nil {
		return nil
	}
	for _, u := range p.likelyPeerURLs(doors.Local) {
		err, ok := tried[u]
		if !ok && strings.HasPrefix(u, "http://") {
			err, ok = knock(ctx, doors, u), true
		}
		if !ok { // a Unix socket
			continue
		}
		peer := Peer{URL: u, Answers: err == nil, refused: errors.Is(err, syscall.ECONNREFUSED)}
		mayRun := p.Reachable || (p.Listed && p.hangs())
		if !peer.Answers && mayRun {
			peer.MovedTo = p.newPeerURL(ctx, doors, u, err)
		}
		all = append(all, peer)
	}
	return all
}

// newPeerURL looks for the peer port of a member whose scheme or address has changed. A member publishes its
// client URLs at every start, but its peer URLs stay until somebody updates them. failure is the result at the old URL.
func (p *probe) newPeerURL(ctx context.Context, doors Doors, old string, failure error) string {
	mayBeOtherProtocol := !errors.Is(failure, syscall.ECONNREFUSED) && !isTimeout(failure)
	if other := recovery.WithOtherScheme(old); mayBeOtherProtocol && knock(ctx, doors, other) == nil {
		return other
	}
	var candidates []string
	if doors.Local.serves(p.Member) {
		candidates = slices.Clone(doors.Local.PeerURLs)
	}
	for _, client := range p.ClientURLs {
		peer, peerErr := url.Parse(old)
		own, ownErr := url.Parse(client)
		if peerErr == nil && ownErr == nil && !isLocalURL(client) {
			peer.Host = net.JoinHostPort(own.Hostname(), peer.Port())
			candidates = append(candidates, peer.String())
		}
	}
	for _, u := range candidates {
		if !HasURL(p.PeerURLs, u) && knock(ctx, doors, u) == nil {
			return u
		}
	}
	return ""
}

// isCutOff reports whether the members with metrics all lack a connection to a member. Unlike a
// connection from this host, that does not depend on a firewall around the cluster.
func (j *judge) isCutOff(m Member) (cutOff bool) {
	for _, other := range j.facts.Members {
		if other.ID == m.ID || other.Metrics == nil {
			continue
		}
		connected, known := other.Metrics.Last.connects(other.ID, m.ID)
		if connected {
			return false
		}
		cutOff = cutOff || known
	}
	return cutOff
}

// peerURLs judges the peer URLs of a member that answers its clients, but not there.
func (j *judge) peerURLs(m Member) {
	if !m.Listed || !m.Reachable || len(m.Peers) == 0 || m.servesPeers() {
		return
	}
	if j.facts.whyAlone(m) != "" || (m.hasDefaultPeerURL() && len(j.facts.rivals()) > 0) { // an update on each node would only hide that
		return
	}
	peer, isLocal := m.Peers[0], j.facts.local.serves(m)
	evidence := peer.failure()
	next := j.toRepairPeerURL(m, peer)
	hasNewAddress := peer.MovedTo != "" && peer.MovedTo != recovery.WithOtherScheme(peer.URL)
	oldHost := oneLine(etcd.HostOf(peer.URL))
	// Through a tunnel or from outside a container, the peer URL means something else.
	isDirect := isLocal || (m.advertises(m.Endpoint) && peer.URL != etcd.DefaultPeerURL)
	isDead := peer.MovedTo != "" || (peer.refused && isDirect)
	switch {
	case isLocal && hasNewAddress && m.hasDefaultPeerURL() && !j.mayLackQuorum():
		update := hint.Step{Why: "correct the URL, as after a restore without flags", Command: hint.ShellLine("etcdkit", "member", "update", m.IDHex, "--peer-urls", peer.MovedTo)}
		j.advise(Warning, m.Label(), problem.DeadPeerURL, hint.Steps{update}, "%s", evidence)
	case isLocal && hasNewAddress && peer.refused && oldHost != etcd.HostOf(peer.MovedTo) && j.facts.local.Node.Operable():
		// A machine still answers at the old address, so this node cannot tell a move from a copy.
		stop := hint.Steps{{If: distro.StillHasEtcd(oldHost), Why: "this node runs a copy of its data, so stop it here", Command: j.facts.local.Node.Advice.Stop}}
		visit := hint.Step{Where: hint.OnNodes(oldHost), Why: "find out how to start the original", Command: "etcdkit health"}
		j.advise(Warning, m.Label(), problem.DeadPeerURL, append(stop, visit).Or(next...), "%s", evidence)
	case j.isCutOff(m):
		j.advise(Warning, m.Label(), problem.DeadPeerURL, next, "%s; the other members cannot connect to it", evidence)
	case isDead && !m.Life().Alive, isLocal && hasNewAddress:
		j.advise(Warning, m.Label(), problem.DeadPeerURL, next, "%s", evidence)
	case isDead && len(j.facts.Listed()) == 1:
		j.advise(Info, m.Label(), problem.DeadPeerURL, next, "%s; no other member could join", evidence)
	}
}

// failure describes a peer URL that does not answer.
func (p Peer) failure() string {
	text := fmt.Sprintf("its peer URL %s does not answer", p.URL)
	if p.MovedTo != "" {
		text += ", but " + p.MovedTo + " does"
	}
	return text
}

// toRepairPeerURL returns the steps for a member that does not answer at a peer URL.
func (j *judge) toRepairPeerURL(m Member, peer Peer) hint.Steps {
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
func (j *judge) peerCerts(m Member) {
	const next = "give the member its own peer certificate (--peer-cert-file): for the host of its peer URL, from the CA of the other members, with the usages serverAuth and clientAuth"
	fails := !m.Life().Alive || j.isCutOff(m)
	for _, c := range m.Certs {
		switch {
		case c.Use != certPeer || c.authority == "": // --peer-auto-tls verifies nothing
		case c.wrongHost != "" && fails:
			j.find(Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is for another host: %s", c.URL, c.wrongHost)
		case c.wrongHost != "":
			j.find(Info, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is for another host, so the next connection may fail: %s", c.URL, c.wrongHost)
		case fails && c.lacksUsage != "":
			j.find(Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s lacks the usage %s", c.URL, c.lacksUsage)
		case fails && j.hasOtherAuthority(m, c):
			j.find(Warning, m.Label(), problem.WrongPeerCertificate, next, "the peer certificate at %s is from another CA (%s) than those of the other members", c.URL, c.Issuer)
		}
	}
}

// hasOtherAuthority reports whether peer certificates of other members are known, and none is from the CA of c.
func (j *judge) hasOtherAuthority(m Member, c Certificate) (differs bool) {
	for _, other := range j.facts.Members {
		for _, o := range other.Certs {
			if o.Use != certPeer || other.Label() == m.Label() {
				continue
			}
			if o.authority == c.authority {
				return false
			}
			differs = true
		}
	}
	return differs
}
