package health

import (
	"context"
	"errors"
	"slices"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/problem"
)

// relation is what the cluster at the address of a former peer has to do with this node.
type relation int

const (
	sameCluster   relation = iota
	reusedAddress          // nothing
	knownCluster           // it has a member name or an ID that this node has known, or lists this node
	leftBehind             // it lists this node, whose own member list names nobody else
	twin                   // like the cluster of this node, it has begun with etcd's defaults
	stoppedPeer            // nothing listens there, as between two starts of a member that was removed
	unanswered             // unknown, because the request has timed out
)

// A formerPeer answers at an address that is not in the member list.
type formerPeer struct {
	sighting
	relation relation
	isKnown  bool // the files of this node name the address
	// precedesRestore means that this node runs the cluster that it has restored, and the peer runs another one.
	precedesRestore bool
}

// isRival reports whether the peer runs another cluster that has to do with this node.
func (s formerPeer) isRival() bool {
	return s.relation == knownCluster || s.relation == leftBehind || s.relation == twin
}

// findFormerPeers asks the peers that this node has known, and that its cluster does not list. findSecondClusters
// asks those that it lists.
func findFormerPeers(ctx context.Context, doors Doors, list *clientv3.MemberListResponse, opts Options) (found []formerPeer) {
	if opts.Only || list == nil {
		return nil
	}
	own := doors.Local.PeerURLs
	isListed := func(urls []string) bool {
		return slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return SharesURL(m.PeerURLs, urls) })
	}
	// A restore without flags lists the member of this node at etcd's default URL.
	isRestoredHere := len(list.Members) == 1 && isListed([]string{defaultPeerURL}) && list.Members[0].Name == doors.Local.Node.MemberName
	if !doors.asksPeers() || (!isListed(own) && !isRestoredHere) {
		return nil
	}
	var past distro.Past
	if doors.Local.Past != nil {
		past = doors.Local.Past()
	}
	urls := slices.Concat(past.PeerURLs, doors.Local.Node.PossiblePeers()) // a new data directory knows none of the old peers
	ask := func(urls []string) []sighting {
		unlisted := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(urls))), func(u string) bool { return isListed([]string{u}) })
		return askPeersWithin(ctx, doors, unlisted, opts.timeout())
	}
	answers := ask(urls)
	for _, s := range append(answers, ask(unaskedPeers(answers, own))...) {
		r := relate(s, list, past, own)
		isKnownPeer := slices.Contains(past.PeerURLs, s.url) // any host can connect to the peer port
		concernsThisNode := r == leftBehind || r == twin || (r == knownCluster && s.lists(own))
		if concernsThisNode || (r != sameCluster && isKnownPeer) {
			cluster := list.Header.GetClusterId()
			found = append(found, formerPeer{sighting: s, relation: r, isKnown: isKnownPeer, precedesRestore: past.Restored == cluster && s.Cluster != cluster})
		}
	}
	return found
}

// unaskedPeers returns the other peer URLs of the clusters that list this node. kubeadm tells a node only of the members
// that joined before it, but "node rejoin" asks the later ones, too.
func unaskedPeers(answers []sighting, own []string) (urls []string) {
	for _, s := range answers {
		if !s.lists(own) {
			continue
		}
		for _, m := range s.Members {
			wasAsked := slices.ContainsFunc(answers, func(other sighting) bool { return HasURL(m.PeerURLs, other.url) })
			if !wasAsked && !SharesURL(m.PeerURLs, own) {
				urls = append(urls, m.PeerURLs...)
			}
		}
	}
	return urls
}

// relate compares an answer with the member list of this node, which has the peer URLs own. The first member of a
// cluster gets the same IDs again if it starts without its data, so the cluster ID alone proves nothing.
func relate(s sighting, list *clientv3.MemberListResponse, past distro.Past, own []string) relation {
	sharesMember := slices.ContainsFunc(s.Members, func(other etcd.RosterMember) bool {
		return slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return m.ID == other.ID })
	})
	isAloneOnlyHere := len(list.Members) == 1 && len(s.Members) > 1 // a single member can be this one, at another address
	switch {
	case s.isLate:
		return unanswered
	case errors.Is(s.err, syscall.ECONNREFUSED):
		return stoppedPeer
	case len(s.Members) == 0: // no answer, or one of a member that starts
		return sameCluster
	case isAloneOnlyHere && s.lists(own):
		return leftBehind
	case s.isTwinOf(list.Members):
		return twin
	case s.Cluster == list.Header.GetClusterId() && sharesMember:
		return sameCluster
	case past.Recognizes(s.Roster, own):
		return knownCluster
	}
	return reusedAddress
}

// keepFormerPeersStopped returns the steps for the former peers whose etcd is down, unless the side that is kept lists them.
// They may be in a crash loop. Several of them can revive the old cluster, and one is enough to interrupt a rejoin.
func (j *judge) keepFormerPeersStopped(kept side) (steps hint.Steps) {
	for _, peer := range j.facts.former {
		isAtPeer := func(m etcd.RosterMember) bool { return HasURL(m.PeerURLs, peer.url) }
		if peer.relation == stoppedPeer && !slices.ContainsFunc(kept.listed, isAtPeer) {
			steps = append(steps, j.facts.local.Node.KeepStopped(oneLine(etcd.HostOf(peer.url))))
		}
	}
	return steps
}

// formerPeers reports the other clusters that run on former peers of this node.
func (j *judge) formerPeers() {
	for _, s := range j.facts.former {
		cluster := s.describe(j.facts.Cluster.ID) + j.revisionsBeside(s.sighting)
		switch s.relation {
		case twin: // see ownCluster
		case stoppedPeer: // see keepFormerPeersStopped
		case unanswered: // a retired machine stays silent forever, so --require members does not ask for it
			j.gap("", KindQuorum, "whether another cluster runs at "+oneLine(s.url)+": this former peer did not answer in time")
		case leftBehind:
			j.advise(Critical, "", problem.AnotherCluster, j.endSplit(s.sighting), "this etcd is alone, but ANOTHER CLUSTER at %s still lists this node: %s", s.url, cluster)
		case knownCluster:
			j.advise(Critical, "", problem.AnotherCluster, j.endSplit(s.sighting), "ANOTHER CLUSTER answers at %s, a former peer of this node: %s", s.url, cluster)
		default:
			j.find(Info, "", problem.UnrelatedCluster, "nothing, if that address was given to another machine", "an unrelated cluster answers at %s, the address of a former peer: %s", s.url, cluster)
		}
	}
}
