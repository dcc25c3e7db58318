package node

import (
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// quorum is what the voters show to this node. It needs no user.
type quorum struct {
	// serving are the client URLs that confirm a read: those of the other voters, or else that of this node.
	serving  []string
	without  cluster.Voting // if this node stops
	down     []Peer         // the other voters that do not count as alive
	needsOwn bool           // the cluster has quorum, and loses it if this node stops
}

// voterState is what one voter shows.
type voterState struct {
	isAlive  bool
	servesAt string // its client URL, if it confirms a read there
}

// lookAtQuorum asks all voters at once. On a node with only an API server, it finds only the members that serve.
func (m *Machine) lookAtQuorum(ctx context.Context) (q quorum) {
	if !m.Operable() {
		for _, state := range atOnce(m.Endpoints, func(url string) voterState { return m.askClientPort(ctx, url, 0, false) }) {
			q.add(state)
		}
		return q
	}
	own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
	if own.Err != nil {
		own.Cluster, own.Members = m.files().Identity(ctx).Cluster, m.files().Peers(ctx)
	}
	others := slices.DeleteFunc(m.others(own.Members), func(p Peer) bool { return p.Learner })
	self := Peer{ID: m.own(own.Members).ID, PeerURLs: m.PeerURLs, ClientURLs: []string{m.LocalURL}}
	states := atOnce(append(others, self), func(p Peer) voterState { return m.askVoter(ctx, p, own.Cluster) })
	for i, p := range others {
		q.add(states[i])
		q.without = q.without.With(states[i].isAlive)
		if !states[i].isAlive {
			q.down = append(q.down, p)
		}
	}
	ownState := states[len(others)]
	if q.serving == nil {
		q.add(ownState)
	}
	if m.own(own.Members).Learner {
		return q
	}
	hasQuorum := q.serving != nil || q.without.With(ownState.isAlive).Serves()
	q.without = q.without.With(false)
	q.needsOwn = hasQuorum && !q.without.Serves() && m.ping(ctx, etcd.HostPort(m.PeerURLs[0])) != closed
	return q
}

func (q *quorum) add(state voterState) {
	if state.servesAt != "" {
		q.serving = append(q.serving, state.servesAt)
	}
}

// askVoter prefers a read to an answer at the peer port, which a member also gives if it is cut off or still starts.
func (m *Machine) askVoter(ctx context.Context, p Peer, clusterID uint64) voterState {
	atPeerPort := m.ask(ctx, p)
	runs := atPeerPort.Err == nil
	if runs && atPeerPort.Cluster != clusterID {
		return voterState{}
	}
	state := voterState{isAlive: runs}
	for _, url := range p.ClientURLs {
		state = m.askClientPort(ctx, url, p.ID, runs)
		if state.servesAt != "" {
			break
		}
	}
	return state
}

// askClientPort reads at a client URL. If a firewall, a certificate or another member at that URL hides the member with
// the ID, then runs decides. An ID of 0 accepts any member.
func (m *Machine) askClientPort(ctx context.Context, url string, id uint64, runs bool) voterState {
	hidden := voterState{isAlive: runs}
	if m.ping(ctx, etcd.HostPort(url)) != listening {
		return hidden
	}
	anonymous := m.Client.At(url)
	anonymous.Auth = etcd.Auth{}
	once, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	a, err := listMembers(once, anonymous)
	switch {
	case err == nil && id != 0 && a.ID != id:
		return hidden
	case err == nil || isDenied(err):
		return voterState{isAlive: true, servesAt: url}
	case etcd.IsTLSError(etcd.Diagnose(ctx, anonymous, err)):
		return hidden
	}
	return voterState{}
}
