package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/diagnosis"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Standing asks the peers that the guards of "node start" and "node rejoin" would ask, so that health advises no command
// that they refuse. It needs no Lock, and changes nothing.
func (m *Machine) Standing(ctx context.Context) (s diagnosis.Standing) {
	if !m.Operable() {
		return s
	}
	own, known := m.identity(ctx), m.knownPeers(ctx, m.peers(ctx))
	answered, failed := m.askAround(ctx, known)
	s.IsHeld, s.Peers, s.Answering = m.isHeld(m.Etcd), m.whatRuns(answered), placeOf(peersIn(answered))
	s.MayBeOff = slices.ContainsFunc(failed, answer.isUnreachable)
	if len(answered) > 0 {
		_, s.ToAdmit = m.unreachableMember(answered[0], answered)
		s.AreOneMember = len(answered) == 1 && len(answered[0].members) == 1
		s.BestInformed = bestInformed(answered, own).Name
	}
	others := m.otherClusters(&Plan{}, known, answered, own.clusterID)
	s.IsBesideOtherCluster = own.clusterID != 0 && others != nil
	s.OwnClusterRuns = slices.ContainsFunc(answered, func(a answer) bool { return a.clusterID == own.clusterID })
	stored := peersOf(m.storedMembers(ctx))
	owner, isCopy := m.ownerOf(own, stored, answered)
	peer, isUnknown := own.unknownTo(answered)
	s.WasAlone = len(stored) == 1 && m.owns(stored[0].PeerURLs)
	s.IsUnlisted = len(stored) > 0 && !slices.ContainsFunc(stored, func(p Peer) bool { return p.ID == own.memberID })
	if s.Peers == diagnosis.JoinableCluster && s.AreOneMember && !isCopy && !s.IsBesideOtherCluster {
		s.Dropped = droppedBy(answered[0].Peer, failed)
	}
	switch {
	case own.clusterID == 0: // it has no WAL to compare
	case isCopy:
		s.Data, s.Owner = diagnosis.CopiedData, m.repairOwner(owner, answered, failed)
		s.Owner.RunsOtherCluster = hasAddress(peersIn(others), owner)
		s.Evidence = fmt.Sprintf("%s is a copy of the data of %s, so etcd starts as that member, %s", m.DataDir, s.Owner.Node, output.ID(owner.ID))
	case others != nil:
		s.Data, s.Answering = diagnosis.ForeignData, placeOf(peersIn(others))
		s.Evidence = fmt.Sprintf("%s, but the data of this node belongs to %s", describeClusters(others), output.ID(own.clusterID))
		s.HasReplacedPeers = slices.Contains(m.replacedClusters(), others[0].clusterID)
	case isUnknown:
		s.Data, s.Evidence = diagnosis.RemovedData, describeUnknown(peer)
		if revision := m.missingWriteAt(ctx, peer); revision != 0 {
			s.Data, s.IsAhead = diagnosis.ForeignData, true
			s.Evidence = fmt.Sprintf("%s does not know this member, and LACKS WRITES that it has, such as revision %d, as after --force-new-cluster there", peer.Name, revision)
		}
	case s.WasAlone && len(answered) > 0 && len(m.others(answered[0].members)) > 1: // the IDs stay after --force-new-cluster
		s.Data = diagnosis.ForeignData
		s.Evidence = fmt.Sprintf("the data of this node is that of a cluster of its own, but %s runs one of %d members", answered[0].Name, len(answered[0].members))
	}
	return s
}

// missingWriteAt is missingWrite for the cluster of a peer.
func (m *Machine) missingWriteAt(ctx context.Context, peer Peer) (revision int64) {
	_ = withClient(ctx, m.Client.At(peer.ClientURLs...), func(client *clientv3.Client) error { // without a client, it cannot be told
		revision = m.missingWrite(ctx, client)
		return nil
	})
	return revision
}

// droppedBy returns the hosts of the peers beside a single member whose machine is up, and whose etcd is down.
func droppedBy(single Peer, failed []answer) (hosts []string) {
	for _, a := range failed {
		if errors.Is(a.err, syscall.ECONNREFUSED) && a.host() != single.host() {
			hosts = append(hosts, a.host())
		}
	}
	return hosts
}

// askAround returns the answers of the known peers, and of the members that these list, unless they have nothing to do with this node.
func (m *Machine) askAround(ctx context.Context, known knownPeers) (answered, failed []answer) {
	ask := func(peers []Peer) {
		brief, cancel := context.WithTimeout(ctx, m.Client.DialTimeout)
		defer cancel()
		answers, failures := m.askAll(brief, peers)
		for i, a := range answers {
			answers[i].Name = m.nodeOf(a.Peer)
		}
		answered = m.ofKnownClusters(known, append(answered, answers...))
		failed = append(failed, failures...)
	}
	ask(known.all())
	var listed []Peer
	for _, a := range answered {
		listed = m.others(listed, a.members)
	}
	ask(slices.DeleteFunc(listed, func(p Peer) bool { return hasAddress(known.all(), p) }))
	return answered, failed
}

// ofKnownClusters returns the answers with the cluster ID of one that this node recognizes. All of them count for "node
// rejoin", also that of a node whose name a copy of its data has overwritten.
func (m *Machine) ofKnownClusters(known knownPeers, answers []answer) []answer {
	isKnown := map[uint64]bool{}
	for _, a := range answers {
		isKnown[a.clusterID] = isKnown[a.clusterID] || m.recognizes(known, a)
	}
	return slices.DeleteFunc(answers, func(a answer) bool { return !isKnown[a.clusterID] })
}

// bestInformed returns a peer of the cluster that the data of this node belongs to, or else one with the most members. A
// node that has started empty knows no other.
//
// A copy of a single member comes first: its owner takes it for itself at another address, so only the copy sees a fault.
func bestInformed(answered []answer, own identity) Peer {
	isCopyOfSingle := func(a answer) bool {
		return len(a.members) == 1 && !hasAddress(a.members, a.Peer) && hasAddress(peersIn(answered), a.members[0])
	}
	if i := slices.IndexFunc(answered, isCopyOfSingle); i >= 0 {
		return answered[i].Peer
	}
	if peer, hasRemovedThis := own.unknownTo(answered); hasRemovedThis {
		return peer
	}
	if i := slices.IndexFunc(answered, func(a answer) bool { return a.clusterID == own.clusterID }); i >= 0 {
		return answered[i].Peer
	}
	return slices.MaxFunc(answered, func(a, b answer) int { return len(a.members) - len(b.members) }).Peer
}

// whatRuns reports whether the peers that have answered could replace the member of this node.
func (m *Machine) whatRuns(answered []answer) diagnosis.PeersRun {
	if len(answered) == 0 {
		return diagnosis.NoCluster
	}
	if _, _, areTwo := twoClustersIn(answered); areTwo {
		return diagnosis.SeveralClusters
	}
	members := answered[0].members
	if slices.ContainsFunc(answered, func(a answer) bool { return len(a.members) != len(members) }) {
		return diagnosis.TroubledCluster // a removed member answers for a moment at each start, with its old list
	}
	if _, correction := m.unreachableMember(answered[0], answered); len(members) == 1 && correction != nil { // see Standing.ToAdmit
		return diagnosis.JoinableCluster
	}
	now, withoutThis := votingAtPeerPorts(members, answered), votingAtPeerPorts(m.others(members), answered)
	hasRoom := withoutThis.Alive == withoutThis.Voters || withoutThis.With(false).Serves()
	if now.Serves() && hasRoom {
		return diagnosis.JoinableCluster
	}
	return diagnosis.TroubledCluster
}

// ownerOf returns the member on another node as which the data of this node would start. A node that has moved also has
// the data of a member at another address, but then nothing answers there, and no other member has its new address.
func (m *Machine) ownerOf(own identity, stored []Peer, answered []answer) (owner Peer, isCopy bool) {
	for _, a := range answered {
		if a.clusterID == own.clusterID { // an etcd that is starting may hide its database
			stored = slices.Concat(stored, a.members)
		}
	}
	others := m.others(stored)
	at := slices.IndexFunc(others, func(p Peer) bool { return p.ID == own.memberID })
	if at < 0 {
		return owner, false
	}
	owner = others[at]
	hasOtherName := func(p Peer) bool { return p.ID == owner.ID && p.Name != m.MemberName } // a copy overwrites the name in some lists
	runsUnderOtherName := slices.ContainsFunc(stored, hasOtherName) && hasAddress(peersIn(answered), owner)
	listedHere := m.own(stored).ID
	return owner, (listedHere != 0 && listedHere != own.memberID) || runsUnderOtherName
}

// nodeOf returns the name by which advice knows the node of a peer. If a copy of that peer's data has overwritten its name,
// the settings may still have it.
func (m *Machine) nodeOf(peer Peer) string {
	if peer.Name != m.MemberName && peer.Name != peer.host() {
		return peer.Name
	}
	for _, configured := range m.configuredPeers() {
		if sharesAddress(configured.PeerURLs, peer.PeerURLs) {
			return configured.Name
		}
	}
	return peer.host()
}

// repairOwner returns what a copy has done to the member that owns the data. The copy publishes its own name and client
// URLs for that member. It also confirms entries in its place, and the member ends when the leader counts on them.
//
// An owner whose machine does not answer cannot be repaired now, and neither can one that runs without a quorum to publish
// its name to.
func (m *Machine) repairOwner(owner Peer, answered, failed []answer) diagnosis.Owner {
	found := diagnosis.Owner{Node: m.nodeOf(owner), Answers: hasAddress(peersIn(answered), owner)}
	isOverwritten := slices.ContainsFunc(answered, func(a answer) bool {
		return slices.ContainsFunc(a.members, func(p Peer) bool { return p.ID == owner.ID && p.Name == m.MemberName })
	})
	isUnreachable := slices.ContainsFunc(failed, func(a answer) bool { return sharesAddress(a.PeerURLs, owner.PeerURLs) && a.isUnreachable() })
	if !isOverwritten || isUnreachable {
		return found
	}
	switch hasQuorum := votingAtPeerPorts(answered[0].members, answered).Serves(); {
	case found.Answers && !hasQuorum:
	case !found.Answers && hasQuorum: // the leader that counts on those entries is still there
		found.Repair = distro.Rejoin(hint.OnNodes(found.Node)).If(distro.WasNotReset(found.Node))
	default:
		found.Repair = distro.PublishAgain(found.Node).If(distro.HasItsData(found.Node))
	}
	return found
}
