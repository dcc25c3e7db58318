package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Peer is a member, in the form in which etcd describes it to other members.
type Peer struct {
	ID         uint64   `json:"id"` // 0 if unknown
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	Learner    bool     `json:"isLearner"`
}

// Peers returns the other members of a node's cluster according to its data, or else to its settings.
// Unknown client URLs are assumed to have the port of the node's own.
func Peers(ctx context.Context, n distro.Node) []Peer { return (&Machine{Node: n}).peers(ctx) }

func (m *Machine) peers(ctx context.Context) []Peer {
	if stored := m.others(peersOf(m.storedMembers(ctx))); len(stored) > 0 {
		return stored
	}
	return m.configuredPeers()
}

func (m *Machine) configuredPeers() []Peer {
	var all []Peer
	for entry := range strings.SplitSeq(m.InitialCluster, ",") {
		if name, peerURL, ok := strings.Cut(strings.TrimSpace(entry), "="); ok {
			all = append(all, Peer{Name: name, PeerURLs: []string{peerURL}})
		}
	}
	return m.others(all)
}

func rosterOf(peers []Peer) (members []etcd.RosterMember) {
	for _, p := range peers {
		members = append(members, etcd.RosterMember(p))
	}
	return members
}

func peersOf(members []mvccdb.Member) (all []Peer) {
	for _, member := range members {
		all = append(all, Peer(member))
	}
	return all
}

// others returns each member once that is not on this node, with a name and a client URL.
func (m *Machine) others(lists ...[]Peer) (all []Peer) {
	isLoopback := func(u string) bool { return etcd.IsLoopback(etcd.HostOf(u)) }
	listed := rosterOf(slices.Concat(lists...))
	for _, member := range listed {
		p := Peer(member)
		isKnown := slices.ContainsFunc(all, func(known Peer) bool { return sharesAddress(known.PeerURLs, p.PeerURLs) })
		if len(p.PeerURLs) == 0 || isKnown || m.owns(p.PeerURLs) {
			continue
		}
		if !slices.ContainsFunc(m.PeerURLs, isLoopback) { // then loopback means this node
			if isLoopback(p.PeerURLs[0]) {
				continue
			}
			p.ClientURLs = slices.DeleteFunc(slices.Clone(p.ClientURLs), isLoopback)
		}
		p.Name = member.Node(listed)
		if member.HasNameOfCopy(listed) {
			p.ClientURLs = nil
		}
		if url, ok := m.clientURLAt(p.host()); ok && len(p.ClientURLs) == 0 {
			p.ClientURLs = []string{url}
		}
		all = append(all, p)
	}
	return all
}

// clientURLAt returns the client URL of a node that serves with the same scheme and port as this one.
func (m *Machine) clientURLAt(host string) (url string, ok bool) {
	scheme, _, hasScheme := strings.Cut(m.LocalURL, "://")
	port := portOf(m.LocalURL)
	return scheme + "://" + net.JoinHostPort(host, port), hasScheme && port != ""
}

func (p Peer) isVoter() bool { return p.ID != 0 && !p.Learner }

// host returns the node's own address. Unlike a client URL, a peer URL cannot lead to a load balancer.
func (p Peer) host() string { return etcd.HostOf(p.PeerURLs[0]) }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(etcd.HostPort(address))
	return port
}

func namesOf(peers []Peer) string { return placeOf(peers).String() }

func placeOf(peers []Peer) hint.Place {
	var names []string
	for _, p := range peers {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return hint.OnNodes(slices.Compact(names)...)
}

// portState is the result of a connection. A higher one says more against a new cluster.
type portState int

const (
	closed portState = iota // the host answers, and nothing listens
	silent
	listening
)

// knock connects without a proxy, which would answer in the place of the host.
func (m *Machine) knock(ctx context.Context, address string) portState {
	conn, err := (&net.Dialer{Timeout: m.Timeout}).DialContext(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return closed
	case err != nil:
		return silent
	}
	_ = conn.Close() // nothing was written
	return listening
}

// answer is what a member tells its peers, also without quorum and without a user.
type answer struct {
	Peer
	clusterID uint64
	members   []Peer
	err       error
}

func (a answer) isUnreachable() bool { return etcd.IsUnreachable(a.err) }

// ask sends the request with which a new member begins, so it also proves that the peer accepts the certificate of this node.
func (m *Machine) ask(ctx context.Context, p Peer) (a answer) {
	for _, peerURL := range p.PeerURLs {
		a = answer{Peer: p}
		a.clusterID, a.members, a.err = m.askAt(ctx, peerURL)
		if a.err == nil {
			break
		}
	}
	return a
}

func (m *Machine) askAt(ctx context.Context, peerURL string) (clusterID uint64, members []Peer, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	files := m.PeerTLS
	cfg, err := transport.TLSInfo{TrustedCAFile: files.CACert, CertFile: files.Cert, KeyFile: files.Key, InsecureSkipVerify: files.InsecureSkipVerify}.ClientConfig()
	if err != nil {
		return 0, nil, err
	}
	roster, err := etcd.AskPeer(ctx, direct(cfg), peerURL)
	for _, member := range roster.Members {
		members = append(members, Peer(member))
	}
	return roster.Cluster, members, err
}

// askAll returns the peers that answer, and the others.
func (m *Machine) askAll(ctx context.Context, peers []Peer) (answered, failed []answer) {
	for _, a := range atOnce(peers, func(p Peer) answer { return m.ask(ctx, p) }) {
		if a.err == nil {
			answered = append(answered, a)
		} else {
			failed = append(failed, a)
		}
	}
	return answered, failed
}

// votingAtPeerPorts counts the voters among members, and as alive those that have answered at their peer port.
// Unlike Member.Life, this evidence needs no quorum and no user, but it also counts a member that is cut off. So it
// only selects a warning or a wait, and never allows a change.
func votingAtPeerPorts(members []Peer, answered []answer) (v health.Voting) {
	for _, member := range members {
		if !member.Learner {
			v = v.With(hasAddress(peersIn(answered), member))
		}
	}
	return v
}

func peersIn(answers []answer) (peers []Peer) {
	for _, a := range answers {
		peers = append(peers, a.Peer)
	}
	return peers
}

// atOnce calls fn for all items at the same time, so that one that hangs takes no time from the others.
func atOnce[T, R any](items []T, fn func(T) R) []R {
	results := make([]R, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = fn(item) })
	}
	wg.Wait()
	return results
}

func direct(cfg *tls.Config) *http.Transport {
	cfg.NextProtos = nil
	return &http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}
}

// withClient calls use with a new client.
func withClient(ctx context.Context, c etcd.Config, use func(*clientv3.Client) error) error {
	c.FailFast = true
	client, err := etcd.Dial(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}

// listMembers returns the members on which a quorum agrees. The Peer of the answer has only its ID.
func listMembers(ctx context.Context, c etcd.Config) (a answer, err error) {
	err = withClient(ctx, c, func(client *clientv3.Client) error {
		// etcd 3.4 lists its members without asking the others. A read waits for them, even if it is then refused.
		_, err := client.Get(ctx, health.ProbeKey)
		isConfirmed := err == nil || health.DeniedAfterRead(err) || etcd.Is(err, rpctypes.ErrCorrupt)
		if !isConfirmed {
			return err
		}
		resp, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		a.ID, a.clusterID = resp.Header.MemberId, resp.Header.ClusterId
		for _, member := range resp.Members {
			a.members = append(a.members, Peer{member.ID, member.Name, member.PeerURLs, member.ClientURLs, member.IsLearner})
		}
		return nil
	})
	return a, err
}
