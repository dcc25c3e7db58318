package health

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// copiedData reports a node that seems to have run as another member. Only that node can tell, because wrong settings look
// the same from here.
func (j *judge) copiedData() {
	if !j.facts.local.Node.Operable() {
		return
	}
	for _, owner := range j.facts.Listed() {
		if node := j.nodeThatRanAs(owner); node != "" {
			j.advise(Critical, node, problem.CopiedData, hint.Steps{distro.CheckWhoseData(node)},
				"it has run as the member at %s, as with a copy of that member's data", oneLine(etcd.HostOfFirst(owner.PeerURLs)))
		}
	}
}

// nodeThatRanAs returns another node whose etcd has had the ID of a member, or "". At its start, etcd publishes its name and its
// client URLs for that ID.
func (j *judge) nodeThatRanAs(owner Member) string {
	local := j.facts.local
	for _, m := range j.facts.Listed() {
		isElsewhere := etcd.HostOfFirst(m.PeerURLs) != etcd.HostOfFirst(owner.PeerURLs) && !SharesURL(m.PeerURLs, local.PeerURLs)
		if m.Reachable || !advertisesOwnHost(m) || !isElsewhere {
			continue
		}
		answersThere := slices.ContainsFunc(m.OtherAnswers, func(o OtherAnswer) bool {
			return o.MemberID == owner.ID && o.ClusterIDHex == j.facts.Cluster.IDHex
		})
		if answersThere || (owner.Name == m.Name && slices.Equal(owner.ClientURLs, m.ClientURLs)) {
			return oneLine(m.inRoster().Node(j.facts.roster().Members))
		}
	}
	// A node that is not listed leaves less evidence, which only the node of the owner can read.
	isRenamed := SharesURL(owner.PeerURLs, local.PeerURLs) && owner.Name != local.Node.MemberName
	if isRenamed && owner.Reachable && !local.serves(owner) && !advertisesOwnHost(owner) {
		return oneLine(owner.Name)
	}
	return ""
}

func advertisesOwnHost(m Member) bool {
	return len(m.ClientURLs) > 0 && etcd.HostOfFirst(m.ClientURLs) == etcd.HostOfFirst(m.PeerURLs)
}
