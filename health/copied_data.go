package health

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/problem"
)

// copiedData reports a node that seems to have run as another member. Only that node can tell, because wrong settings look
// the same from here.
func (j *judge) copiedData() {
	if !j.facts.local.Node.Operable() {
		return
	}
	for _, owner := range j.facts.Listed() {
		if node := j.nodeThatRanAs(owner); node != "" {
			j.advise(Critical, node, problem.CopiedData, j.afterCopyOn(node, owner),
				"it has run as the member at %s, as with a copy of that member's data", oneLine(hostOf(owner.PeerURLs)))
		}
	}
}

// afterCopyOn sends the operator to the node of a copy. If the copy is gone, the owner has to publish its name again.
//
// That needs a quorum. A restart can bring one back only if the owner is down and has its data, and "node start" refuses
// beside another cluster. A node that was restored knows nothing of its copy, so its advice cannot help without quorum.
func (j *judge) afterCopyOn(node string, owner Member) hint.Steps {
	host := oneLine(hostOf(owner.PeerURLs))
	ask := hint.Steps{{Where: hint.OnNodes(node), Why: "check whose data it has", Command: "etcdkit health"}}
	if lost, _ := LostQuorum(j.facts); lost == "" {
		return ask.If(distro.WasNotReset(node)).Or(distro.PublishAgain(host)...)
	}
	steps := ask.If(distro.MayHaveCopy(node))
	isSplit := slices.ContainsFunc(j.facts.Members, func(m Member) bool { return m.second != nil })
	if !owner.servesPeers() && !isSplit {
		steps = steps.Or(distro.PublishAgain(host).If(distro.HasItsData(host))...)
	}
	return steps.Or(distro.UnknownWayForward()...)
}

// nodeThatRanAs returns the name of another node whose etcd has had the ID of a member, or "". At its start, etcd publishes
// its name and its client URLs for that ID.
func (j *judge) nodeThatRanAs(owner Member) string {
	local := j.facts.local
	for _, m := range j.facts.Listed() {
		isElsewhere := hostOf(m.PeerURLs) != hostOf(owner.PeerURLs) && !SharesURL(m.PeerURLs, local.PeerURLs)
		if m.Reachable || !advertisesOwnHost(m) || !isElsewhere {
			continue
		}
		answersThere := slices.ContainsFunc(m.OtherAnswers, func(o OtherAnswer) bool {
			return o.MemberID == owner.ID && o.ClusterIDHex == j.facts.Cluster.IDHex
		})
		if answersThere || (owner.Name == m.Name && slices.Equal(owner.ClientURLs, m.ClientURLs)) {
			return nodeOf(m)
		}
	}
	// A node that is not listed leaves less evidence, which only the node of the owner can read.
	isRenamed := SharesURL(owner.PeerURLs, local.PeerURLs) && owner.Name != local.Node.MemberName
	if isRenamed && owner.Reachable && !local.serves(owner) && !advertisesOwnHost(owner) {
		return nodeOf(owner)
	}
	return ""
}

// hasNameOfCopy reports whether a member is listed with the name of another one, and not with a client URL at its own host.
// Advice that used that name would lead to the node of the copy, so it names the host of the peer URL.
func hasNameOfCopy(m etcd.RosterMember, listed []etcd.RosterMember) bool {
	return isNameListedTwice(m, listed) && hostOf(m.ClientURLs) != hostOf(m.PeerURLs)
}

func isNameListedTwice(m etcd.RosterMember, listed []etcd.RosterMember) bool {
	return m.Name != "" && slices.ContainsFunc(listed, func(other etcd.RosterMember) bool { return other.ID != m.ID && other.Name == m.Name })
}

// nodeAtPeerURL returns the name by which advice knows the node at the peer URL of a member.
func nodeAtPeerURL(m etcd.RosterMember, listed []etcd.RosterMember) string {
	if m.Name == "" || hasNameOfCopy(m, listed) {
		return hostOf(m.PeerURLs)
	}
	return m.Name
}

func advertisesOwnHost(m Member) bool {
	return len(m.ClientURLs) > 0 && hostOf(m.ClientURLs) == hostOf(m.PeerURLs)
}
