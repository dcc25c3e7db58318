package peerports

import (
	"cmp"
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// A Side is one cluster, with the nodes that answer for it. It has at least one.
type Side struct{ Nodes Scan }

// Sides returns the clusters that run.
func (s Scan) Sides() (sides []Side) {
	for _, seen := range s.Answered() {
		i := slices.IndexFunc(sides, func(side Side) bool { return !side.Nodes[0].IsOtherCluster(seen) })
		switch {
		case len(seen.Members) == 0: // it has just started, and knows no cluster yet
		case i < 0:
			sides = append(sides, Side{Scan{seen}})
		default:
			sides[i].Nodes = append(sides[i].Nodes, seen)
		}
	}
	return sides
}

func (s Side) String() string { return "the cluster of " + s.Nodes.Place().String() }

// Cluster returns its ID.
func (s Side) Cluster() uint64 { return s.Nodes[0].Cluster }

// HasThisNode reports whether this node is one of those that answer for it.
func (s Side) HasThisNode() bool { return len(s.Nodes.Elsewhere()) < len(s.Nodes) }

// Serving returns the nodes of its voters that answer clients.
func (s Side) Serving() Scan {
	return s.Nodes.In(Runs).Where(func(seen Observation) bool { return seen.Status != nil && !seen.Self().Learner })
}

// Newest returns the node that has come furthest. A member that was removed answers with an old list at each start.
func (s Side) Newest() Observation {
	return slices.MaxFunc(s.Nodes, func(a, b Observation) int { return cmp.Compare(a.StatusOrZero().RaftIndex, b.StatusOrZero().RaftIndex) })
}

// Status returns that of the newest node. Its revision is 0 if no node has returned one.
func (s Side) Status() Status { return s.Newest().StatusOrZero() }

// Members returns the member list of the node that has come furthest.
func (s Side) Members() []Peer { return s.Newest().Members }

// Revision returns the highest one of its nodes, or 0 if that is unknown.
func (s Side) Revision() int64 { return s.Status().Revision }

// Voting counts its voters, and those that run, without the members on some nodes. A peer port does not say which member
// serves it, so one that has never joined a quorum does not count: it may run with a copy of another member's data.
func (s Side) Voting(without Scan) (voters, running int) {
	for _, m := range s.Members() {
		if m.Learner || m.IsAmong(without.Peers()) {
			continue
		}
		voters++
		if seen := s.Nodes.At(m); (seen.State == Runs && !seen.IsWaiting) || s.Newest().ListsDefaultURL() {
			running++
		}
	}
	return voters, running
}

// IsMajority reports whether enough voters run for a quorum.
func IsMajority(running, voters int) bool { return running > voters/2 }

// HasQuorum reports whether a member follows a leader.
//
// Members that demand a password return no status. Their cluster has quorum if most voters run and all of them serve
// clients, which etcd does only once it has found a quorum.
func (s Side) HasQuorum() bool {
	if len(s.Serving()) > 0 {
		return slices.ContainsFunc(s.Serving(), func(seen Observation) bool { return seen.Status.HasLeader })
	}
	voters, running := s.Voting(nil)
	return IsMajority(running, voters) && !slices.ContainsFunc(s.Nodes, func(seen Observation) bool { return seen.IsWaiting || seen.State != Runs })
}

// HasReplaced reports whether a restore has put this cluster in the place of another.
func (s Side) HasReplaced(other Side) bool {
	return slices.ContainsFunc(s.Nodes, func(seen Observation) bool {
		return seen.Status != nil && slices.Contains(seen.Status.Replaces, output.ID(other.Cluster())) && s.Cluster() != other.Cluster()
	})
}

// WasRestored reports whether the cluster has begun with a snapshot.
func (s Side) WasRestored() bool {
	return s.Newest().ListsDefaultURL() || etcd.WasRestored(s.Revision(), s.Status().RaftIndex)
}

// IsEmpty reports whether the cluster is known to have no data: it is at revision 1, or has only what a new control plane
// writes, and no restore has made it.
func (s Side) IsEmpty() bool { return (s.Revision() == 1 || s.Status().IsNew) && !s.WasRestored() }

// MayHaveStartedEmpty reports whether the cluster looks like a first node that has lost its data. One that has started
// with --force-new-cluster looks the same.
func (s Side) MayHaveStartedEmpty() bool {
	started := slices.DeleteFunc(slices.Clone(s.Members()), func(m Peer) bool { return m.Name == "" })
	return len(started) == 1 && !s.WasRestored()
}
