package peerports

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the guards about peers and members. The node commands call them on a fresh scan, and the table on the
// scan that its earlier steps leave. Package node has the guards about files, certificates and keys.

// Data is what the data directory of this node says. In the zero value, nothing is known.
type Data struct {
	etcd.Roster        // its ID is that of the WAL, or 0 if that cannot be read
	Member      uint64 // as which etcd would start
	// Status is nil unless the database was read. It replaces each cluster whose data this node has set aside.
	Status *Status
	// MissingWrite is the revision of a write that a cluster with the same ID lacks, or 0.
	MissingWrite int64
}

// Holding is whose data a node has, as far as its peers show. In the zero value, it has its own, and may start.
type Holding struct {
	// Owner is the member on another node as which the data would start, or nil.
	Owner *Peer
	// Foreign are the peers that run another cluster than that of the data.
	Foreign Scan
	// Unknowing are the peers that answer with the cluster ID of the data, but do not list its member.
	Unknowing Scan
	// HasOwnHistory means that the data differs from that of peers with the same cluster ID. They cannot see that.
	HasOwnHistory bool
	// Evidence says why the data is not the node's own, or is "".
	Evidence string
}

// IsOwn reports whether nothing speaks against a start with the data.
func (h Holding) IsOwn() bool { return h.Evidence == "" }

// IsOnlyRemoved reports whether the peers have removed the member, and lack none of its writes.
func (h Holding) IsOnlyRemoved() bool {
	return h.Unknowing != nil && h.Owner == nil && h.Foreign == nil && !h.HasOwnHistory
}

// Holding is the guard of a start.
func (s Scan) Holding(n distro.Node, d Data) (h Holding) {
	if d.Cluster == 0 {
		return h
	}
	answered := s.Elsewhere().Answered()
	h.Owner = answered.ownerOf(n, d)
	h.Foreign = answered.Where(func(seen Observation) bool { return seen.Cluster != d.Cluster })
	h.Unknowing = answered.Of(d.Cluster).Where(func(seen Observation) bool { return !seen.HasMember(d.Member) })
	wasAlone := len(d.Members) == 1 && d.Lists(n.PeerURLs)
	switch {
	case h.Owner != nil:
		h.Evidence = fmt.Sprintf("%s is a copy of the data of %s, so etcd starts as that member, %s", n.DataDir, OneLine(h.Owner.Name), output.ID(h.Owner.ID))
	case h.Foreign != nil:
		h.Evidence = fmt.Sprintf("%s, but the data of this node belongs to %s", h.Foreign.Describe(), output.ID(d.Cluster))
	case h.Unknowing != nil && d.MissingWrite != 0:
		h.HasOwnHistory = true
		h.Evidence = fmt.Sprintf("%s does not know this member, and LACKS WRITES that it has, such as revision %d, as after --force-new-cluster there",
			h.Unknowing[:1].Place(), d.MissingWrite)
	case h.Unknowing != nil:
		h.Evidence = h.DescribeUnknowing()
	case wasAlone && len(answered) > 0 && len(Others(n, answered[0].Members)) > 1: // the IDs stay after --force-new-cluster
		h.HasOwnHistory = true
		h.Evidence = fmt.Sprintf("the data of this node is that of a cluster of its own, but %s runs one of %d members", answered[:1].Place(), len(answered[0].Members))
	}
	return h
}

// DescribeUnknowing says what it means that a peer does not list the member.
func (h Holding) DescribeUnknowing() string {
	return fmt.Sprintf("%s does not know this member: it was removed, or %[1]s has started a cluster of its own", h.Unknowing[:1].Place())
}

// Describe says for which cluster each node answers.
func (s Scan) Describe() string {
	var all []string
	for _, seen := range s {
		all = append(all, fmt.Sprintf("%s answers for cluster %s", OneLine(seen.Name), output.ID(seen.Cluster)))
	}
	return strings.Join(all, ", ")
}

// ownerOf returns the member on another node as which some data would start, or nil. A node that has moved also has the
// data of a member at another address, but then nothing answers there, and no other member has its new address.
func (s Scan) ownerOf(n distro.Node, d Data) *Peer {
	listed := slices.Clone(d.Members)
	for _, seen := range s.Of(d.Cluster) { // an etcd that is starting may hide its database
		listed = append(listed, seen.Members...)
	}
	others := Others(n, listed)
	at := slices.IndexFunc(others, func(p Peer) bool { return p.ID == d.Member })
	if at < 0 {
		return nil
	}
	owner := others[at]
	hasOtherName := func(p Peer) bool { return p.ID == owner.ID && p.Name != n.MemberName } // a copy overwrites the name in some lists
	runsUnderOtherName := slices.ContainsFunc(listed, hasOtherName) && owner.IsAmong(s.Peers())
	hasOtherMemberHere := slices.ContainsFunc(listed, func(p Peer) bool { return p.IsAt(n.PeerURLs) && p.ID != d.Member })
	if !hasOtherMemberHere && !runsUnderOtherName {
		return nil
	}
	if owner.Name == n.MemberName {
		owner.Name = owner.Host()
	}
	return &owner
}

// TwoClusters is the guard of a rejoin. It returns two answers between which a node would have to choose.
//
// Two nodes that answer as the same single member may be one machine with two addresses, but one of them may also be a copy.
func (s Scan) TwoClusters() (a, b Observation, areTwo bool) {
	for _, a := range s.Answered() {
		for _, b := range s.Answered() {
			if a.IsOtherCluster(b) || (len(a.Members) == 1 && a.Lists(a.PeerURLs) && !a.Lists(b.PeerURLs)) {
				return a, b, true
			}
		}
	}
	return a, b, false
}

// Admits reports whether the members on some nodes can be replaced, one at a time: the cluster has quorum without them, no
// other learner is in the way, and etcd accepts another member.
//
// A rejoin applies the same rules with the guards of package maintain, because a change of members needs better evidence
// than an answer at a peer port: a linearizable read through each voter.
func (s Side) Admits(joining Scan) bool {
	_, _, areTwo := s.Nodes.TwoClusters()
	isInDoubt := areTwo || s.Nodes.MayHaveCopy()
	hasOtherLearner := slices.ContainsFunc(s.Members(), func(m Peer) bool { return m.Learner && !m.IsAmong(joining.Peers()) })
	voters, running := s.Voting(joining)
	return s.HasQuorum() && !isInDoubt && !hasOtherLearner && running > 0 && etcd.HasRoom(running, voters, s.Status().Version)
}

// AgainstNewCluster is the guard of a restore. It returns the nodes that have to be stopped, those that have to be
// confirmed as lost, and those on which nothing listens. A scan for it has no nodes of the new cluster.
func (s Scan) AgainstNewCluster(lost []string) (running, unreachable, quiet Scan) {
	for _, seen := range s {
		switch {
		case seen.Err == nil, seen.Tie == Current && (seen.State == Runs || seen.State == Hangs): // any program may listen on a former peer
			running = append(running, seen)
		case slices.Contains(lost, seen.Name):
		case seen.State == Off && seen.Tie == Current:
			unreachable = append(unreachable, seen)
		default:
			quiet = append(quiet, seen)
		}
	}
	return running, unreachable, quiet
}
