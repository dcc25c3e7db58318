package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// copiedData reports a node that seems to have run as another member. Only that node can tell, because wrong settings look
// the same from here.
func (j *judge) copiedData() {
	if !j.facts.Local.Node.Operable() {
		return
	}
	for _, owner := range j.facts.Listed() {
		if node := j.nodeThatRanAs(owner); node != "" {
			j.advise(problem.Critical, node, problem.CopiedData, hint.Steps{distro.CheckWhoseData(node)},
				"it has run as the member at %s, as with a copy of that member's data", cluster.OneLine(etcd.HostOfFirst(owner.PeerURLs)))
		}
	}
}

// nodeThatRanAs returns another node whose etcd has had the ID of a member, or "". At its start, etcd publishes its name and its
// client URLs for that ID.
func (j *judge) nodeThatRanAs(owner cluster.Member) string {
	local := j.facts.Local
	for _, m := range j.facts.Listed() {
		isElsewhere := etcd.HostOfFirst(m.PeerURLs) != etcd.HostOfFirst(owner.PeerURLs) && !cluster.SharesURL(m.PeerURLs, local.PeerURLs)
		if m.Reachable || !advertisesOwnHost(m) || !isElsewhere {
			continue
		}
		answersThere := slices.ContainsFunc(m.OtherAnswers, func(o cluster.OtherAnswer) bool {
			return o.MemberID == owner.ID && o.ClusterIDHex == j.facts.Cluster.IDHex
		})
		if answersThere || (owner.Name == m.Name && slices.Equal(owner.ClientURLs, m.ClientURLs)) {
			return cluster.OneLine(m.InRoster().Node(j.facts.Roster().Members))
		}
	}
	// A node that is not listed leaves less evidence, which only the node of the owner can read.
	isRenamed := cluster.SharesURL(owner.PeerURLs, local.PeerURLs) && owner.Name != local.Node.MemberName
	if isRenamed && owner.Reachable && !local.Serves(owner) && !advertisesOwnHost(owner) {
		return cluster.OneLine(owner.Name)
	}
	return ""
}

func advertisesOwnHost(m cluster.Member) bool {
	return len(m.ClientURLs) > 0 && etcd.HostOfFirst(m.ClientURLs) == etcd.HostOfFirst(m.PeerURLs)
}
