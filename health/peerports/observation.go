package peerports

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// A Peer is a member, or a node that has been one.
type Peer = etcd.RosterMember

// An Observation is what was found at the peer port of one node.
type Observation struct {
	Peer // who was expected there; its name is that of the node
	Tie  Tie

	URL   string // that has answered, or has failed last
	State State
	Err   error
	etcd.Roster
	// IsUnrelated means that the cluster has nothing in common with this node, as when an address is reused.
	IsUnrelated bool
	// IsChecked means that the node answers for the cluster to which the endpoints of a check lead.
	IsChecked bool

	// Status comes from the client port, and is nil if that has not answered.
	Status *Status
	// IsWaiting means that the client port accepts a connection and stays silent, as before a member has joined a quorum.
	IsWaiting bool
}

// A Tie is why a node is asked.
type Tie int

// The ties.
const (
	Current Tie = iota // it is a member of this node's cluster
	Own                // it is this node
	// Former is a node that has been a member. It may have been retired long ago, so its silence blocks no command.
	Former
	Caller  // it connects to the peer port of this node
	Hearsay // the cluster of a caller lists it
)

// ofListed returns the tie of a node that only the member list of one with this tie names.
func (t Tie) ofListed() Tie {
	switch t {
	case Own:
		return Current
	case Caller:
		return Hearsay
	default:
		return t
	}
}

// IsKnown reports whether the files or the cluster of this node lead to a node. Only such a node may get a password.
func (t Tie) IsKnown() bool { return t != Caller && t != Hearsay }

// A State is what this node can see of another.
type State int

// The states.
const (
	Unclear State = iota // for example, its name does not resolve; other checks explain that
	Runs                 // although it may wait for a quorum
	Stopped              // its machine answers, and nothing listens
	Hangs                // its port accepts a connection, and stays silent
	Off                  // no connection gets through: its machine is off, or cut off from this one
)

// Self returns the member that has answered, or the zero value if its cluster has several, and lists none at its address.
func (s Observation) Self() Peer {
	if len(s.Members) == 1 {
		return s.Members[0]
	}
	if i := slices.IndexFunc(s.Members, func(m Peer) bool { return m.IsAt(s.PeerURLs) }); i >= 0 {
		return s.Members[i]
	}
	return Peer{}
}

// ownName returns a name for a node that this one does not know. Members on one machine differ only in their ports.
func (s Observation) ownName() string {
	self := s.Self()
	switch {
	case IsLoopback(s.URL):
		return cmp.Or(self.Name, s.URL)
	case self.Name == "default": // etcd's own default, which a restore leaves until the member has published its name
		return s.Host()
	}
	return cmp.Or(self.Node(s.Members), s.Host())
}

// ListsDefaultURL reports whether the member list is that of a restore or a start without any flags.
func (s Observation) ListsDefaultURL() bool {
	return len(s.Members) == 1 && slices.Equal(s.Members[0].PeerURLs, []string{etcd.DefaultPeerURL})
}

// isAlone reports whether the member that has answered lists only itself.
func (s Observation) isAlone() bool {
	return len(s.Members) == 1 && (s.Lists(s.PeerURLs) || s.ListsDefaultURL())
}

// IsOtherCluster reports whether two answers come from different clusters.
//
// Equal IDs prove little. A first node that starts empty gets its old IDs again, --force-new-cluster keeps them, and all
// restores without flags get the same ones. Each of these leaves a member that is alone. An answer that is exactly the
// same may come from that member at another address.
func (s Observation) IsOtherCluster(other Observation) bool {
	isSameEntry := func(a, b Peer) bool { return a.ID == b.ID && a.Name == b.Name && slices.Equal(a.PeerURLs, b.PeerURLs) }
	switch {
	case s.Cluster != other.Cluster:
		return true
	case len(s.Members) == 0, len(other.Members) == 0: // it has just started
		return false
	case s.isAlone(), other.isAlone(), len(s.Members) == 1 && len(other.Members) == 1:
		return !slices.EqualFunc(s.Members, other.Members, isSameEntry)
	}
	return !slices.ContainsFunc(s.Members, func(m Peer) bool { return other.HasMember(m.ID) })
}

// IsTwinOf reports whether another cluster has first started with etcd's defaults, as a single member has.
func (s Observation) IsTwinOf(single Observation) bool {
	return len(single.Members) == 1 && single.HasMember(etcd.DefaultMemberID) && s.HasMember(etcd.DefaultMemberID) && s.IsOtherCluster(single)
}

// mayBeCopy reports whether the node may run with a copy of another member's data. Such an etcd answers with the ID of
// that member, and soon publishes its own name for it. If that member is the only one, the list lacks the node.
func (s Observation) mayBeCopy() bool {
	self := s.Self()
	hasTakenName := func(m Peer) bool { return m.ID != self.ID && m.Name == self.Name && m.HasNameOfCopy(s.Members) }
	isOtherMember := s.Status != nil && s.State == Runs && self.ID != 0 && s.Status.Member != self.ID
	return isOtherMember || (len(s.Members) == 1 && !s.isAlone()) || slices.ContainsFunc(s.Members, hasTakenName)
}

// StatusOrZero returns the status, or the zero value if the client port has not answered.
func (s Observation) StatusOrZero() Status { return *cmp.Or(s.Status, &Status{}) }

// Endpoint returns a client URL of the node at which this one reaches it, or "".
func (s Observation) Endpoint() string {
	self := s.Self()
	if self.HasNameOfCopy(s.Members) { // then they lead to the copy
		self.ClientURLs = nil
	}
	for _, url := range slices.Concat(self.ClientURLs, s.ClientURLs) {
		if IsLoopback(url) == IsLoopback(s.URL) {
			return url
		}
	}
	return ""
}

// A Scan is what was found on several nodes.
type Scan []Observation

// Where returns the nodes for which a condition holds.
func (s Scan) Where(holds func(Observation) bool) (found Scan) {
	for _, seen := range s {
		if holds(seen) {
			found = append(found, seen)
		}
	}
	return found
}

// Answered returns the nodes that have said which cluster they run.
func (s Scan) Answered() Scan {
	return s.Where(func(seen Observation) bool { return seen.Err == nil })
}

// Failed returns the others.
func (s Scan) Failed() Scan {
	return s.Where(func(seen Observation) bool { return seen.Err != nil })
}

// Related returns all but the answers of clusters that have nothing to do with this node.
func (s Scan) Related() Scan {
	return s.Where(func(seen Observation) bool { return !seen.IsUnrelated })
}

// Elsewhere returns all nodes but this one.
func (s Scan) Elsewhere() Scan {
	return s.Where(func(seen Observation) bool { return seen.Tie != Own })
}

// Of returns the nodes that answer with a cluster ID.
func (s Scan) Of(cluster uint64) Scan {
	return s.Answered().Where(func(seen Observation) bool { return seen.Cluster == cluster })
}

// MayHaveCopy reports whether a node may run with a copy of another member's data.
func (s Scan) MayHaveCopy() bool { return slices.ContainsFunc(s.Answered(), Observation.mayBeCopy) }

// In returns the nodes that are in one of the states.
func (s Scan) In(states ...State) Scan {
	return s.Where(func(seen Observation) bool { return slices.Contains(states, seen.State) })
}

// At returns the observation at the address of a member. If there is none, its state is Unclear.
func (s Scan) At(member Peer) Observation {
	if i := slices.IndexFunc(s, func(seen Observation) bool { return seen.IsAt(member.PeerURLs) }); i >= 0 {
		return s[i]
	}
	return Observation{}
}

// Peers returns who was asked.
func (s Scan) Peers() (peers []Peer) {
	for _, seen := range s {
		peers = append(peers, seen.Peer)
	}
	return peers
}

// Place returns the nodes, sorted by name.
func (s Scan) Place() hint.Place { return PlaceOf(s.Peers()...) }

// PlaceOf returns the nodes of some peers, sorted by name.
func PlaceOf(peers ...Peer) hint.Place {
	var names []string
	for _, p := range peers {
		names = append(names, OneLine(p.Name))
	}
	slices.Sort(names)
	return hint.OnNodes(slices.Compact(names)...)
}

// OneLine escapes the line breaks of a name. In a next step, a line of its own would be taken for a command.
func OneLine(name string) string { return strings.ReplaceAll(name, "\n", `\n`) }
