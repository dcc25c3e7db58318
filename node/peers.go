package node

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"syscall"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Peer is a member, or a node that has been one.
type Peer = peerports.Peer

// others returns each member once that is not on this node, with a name and a client URL.
func (m *Machine) others(lists ...[]Peer) []Peer { return peerports.Others(m.Node, lists...) }

func isVoter(p Peer) bool { return p.ID != 0 && !p.Learner }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(etcd.HostPort(address))
	return port
}

func namesOf(peers []Peer) string { return placeOf(peers).String() }

func placeOf(peers []Peer) hint.Place { return peerports.PlaceOf(peers...) }

// portState is the result of a connection. A higher one says more against a new cluster.
type portState int

const (
	closed portState = iota // the host answers, and nothing listens
	silent
	listening
)

// ping connects without a proxy, which would answer in the place of the host.
func (m *Machine) ping(ctx context.Context, address string) portState {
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

// answer is what a member says about its cluster.
type answer = peerports.Observation

// ports send the request with which a new member begins, so an answer also proves that the peer accepts the certificate of this node.
func (m *Machine) ports() peerports.Ports {
	return peerports.Ports{Timeout: m.Timeout, AskPeer: func(ctx context.Context, peerURL string) (etcd.Roster, error) {
		files := m.PeerTLS
		cfg, err := transport.TLSInfo{TrustedCAFile: files.CACert, CertFile: files.Cert, KeyFile: files.Key, InsecureSkipVerify: files.InsecureSkipVerify}.ClientConfig()
		if err != nil {
			return etcd.Roster{}, err
		}
		return etcd.AskPeer(ctx, direct(cfg), peerURL)
	}}
}

func (m *Machine) ask(ctx context.Context, p Peer) answer { return m.ports().Ask(ctx, p)[0] }

// votingAtPeerPorts counts the voters among members, and as alive those that have answered at their peer port.
// Unlike Member.Life, this evidence needs no quorum and no user, but it also counts a member that is cut off. So it
// only selects a warning or a wait, and never allows a change.
func votingAtPeerPorts(members []Peer, answered peerports.Scan) (v cluster.Voting) {
	for _, member := range members {
		if !member.Learner {
			v = v.With(member.IsAmong(answered.Peers()))
		}
	}
	return v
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
		_, err := client.Get(ctx, ask.ProbeKey)
		isConfirmed := err == nil || ask.DeniedAfterRead(err) || etcd.Is(err, rpctypes.ErrCorrupt)
		if !isConfirmed {
			return err
		}
		resp, err := client.MemberList(ctx)
		if err != nil {
			return err
		}
		a.ID, a.Roster = resp.Header.MemberId, etcd.RosterOf(resp)
		return nil
	})
	return a, err
}

// addPeers records whom a restore or a rebuild must find stopped: the members of this node's cluster, and those of the source.
func (m *Machine) addPeers(ctx context.Context, job *Job, ofSource []mvccdb.Member) {
	own := m.others(job.Peers, m.files().Peers(ctx))
	job.Peers = m.others(own, ondisk.PeersOf(ofSource))
	if m.own(ondisk.PeersOf(ofSource)).ID == 0 {
		job.SourcePeers = append(job.SourcePeers, job.Peers[len(own):]...)
	}
}
