package health

import (
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/problem"
)

// The peer URL and the ID of every member that first starts with etcd's defaults.
const (
	defaultPeerURL  = "http://localhost:2380"
	defaultMemberID = 0x8e9e05c52164694d
)

// isTwinOf reports whether another etcd answers that has also first started with the defaults. It lists the ID of the
// only member of this node's cluster, but at other peer URLs or under another name.
func (s sighting) isTwinOf(members []*pb.Member) bool {
	if len(members) != 1 || members[0].GetID() != defaultMemberID {
		return false
	}
	return slices.ContainsFunc(s.Members, func(m etcd.RosterMember) bool {
		return m.ID == defaultMemberID && (!SharesURL(m.PeerURLs, members[0].GetPeerURLs()) || m.Name != members[0].GetName())
	})
}

// whyAlone returns the evidence that the member of this node was configured for a cluster only after its first start, or "".
//
// The default ID and an --initial-cluster with further members are not enough: a cluster that has grown from such a
// member, and was then shrunk to it on purpose, has both.
func (f Facts) whyAlone(m Member) string {
	isOnlyMember := m.Listed && len(f.Listed()) == 1
	if !isOnlyMember {
		return ""
	}
	var twins []string
	for _, peer := range f.former {
		if peer.relation == twin {
			twins = append(twins, peer.url)
		}
	}
	if len(twins) > 0 {
		return "it first started with etcd's defaults, so it ignores --initial-cluster; another etcd with the same IDs answers at " + oneLine(strings.Join(twins, ", "))
	}
	peers := f.local.Node.ConfiguredPeers()
	isMeantForCluster := len(peers) > 0 && !strings.Contains(f.local.Node.InitialCluster, defaultPeerURL)
	if isMeantForCluster && f.local.serves(m) && m.hasDefaultPeerURL() {
		return "it first started with the default peer URL " + defaultPeerURL + ", so it ignores --initial-cluster, which names " +
			oneLine(strings.Join(etcd.Shown(peers), ", "))
	}
	return ""
}

func (m Member) hasDefaultPeerURL() bool { return slices.Equal(m.PeerURLs, []string{defaultPeerURL}) }

// ownCluster reports a member that has begun a cluster of its own by accident.
func (j *judge) ownCluster() {
	for _, m := range j.facts.Members {
		why := j.facts.whyAlone(m)
		if why == "" || j.facts.hasOtherRivalThanTwins() { // the steps that end the split include the peer URL
			continue
		}
		const evidence = "this etcd is a cluster of its own: %s"
		// A static pod gets the defaults only from a restore. A packaged etcd also starts with them, before it has any settings.
		switch rivals, wasRestored := j.facts.rivals(), j.facts.local.Node.Etcd.Manager == distro.Kubelet; {
		case wasRestored && len(rivals) > 0:
			j.advise(Critical, m.Label(), problem.OwnCluster, j.endSplit(rivals[0]), evidence, why)
			continue
		case wasRestored:
			j.advise(Warning, m.Label(), problem.OwnCluster, j.withoutSightOfOthers(m), evidence, why)
			continue
		}
		next := "check the other nodes, which may each run a cluster of their own; stop the clients, and choose the ONE node whose data you keep\n" +
			"on all other nodes, save a snapshot, and stop etcd\n"
		if own := j.facts.local.PeerURLs; m.hasDefaultPeerURL() && len(own) > 0 {
			next += "only on the chosen node, correct the peer URL:" + updateCommand(m, strings.Join(own, ",")) + "\n"
		}
		next += "then add the other nodes to the chosen one with empty data directories; see:" + hint.Topic("troubleshooting")
		j.find(Warning, m.Label(), problem.OwnCluster, next, evidence, why)
	}
}

func (f Facts) hasOtherRivalThanTwins() bool {
	return slices.ContainsFunc(f.former, func(s formerPeer) bool { return s.isRival() && s.relation != twin })
}

// withoutSightOfOthers returns the ways for a member with the default peer URL whose configured peers do not answer.
func (j *judge) withoutSightOfOthers(m Member) hint.Steps {
	return hint.Steps{{If: distro.EtcdRunsElsewhere, Why: "allow the peer port between the nodes, and check again", Chore: distro.OpenPort}}.
		Or(hint.Step{If: distro.OthersHaveNewerData, Where: hint.On(hint.AnotherNode), Why: "choose between the two", Command: "etcdkit health"}).
		Or(hint.Step{
			Why:     "keep this data, and correct the peer URL, so that other nodes can join; writes that only they have are lost",
			Command: hint.ShellLine("etcdkit", "member", "update", m.IDHex, "--peer-urls", strings.Join(j.facts.local.PeerURLs, ",")),
		})
}
