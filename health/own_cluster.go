package health

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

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
		if f.isTwin(peer) {
			twins = append(twins, peer.URL)
		}
	}
	if len(twins) > 0 {
		return "it first started with etcd's defaults, so it ignores --initial-cluster; another etcd with the same IDs answers at " + oneLine(strings.Join(twins, ", "))
	}
	peers := f.local.Node.ConfiguredPeers()
	isMeantForCluster := len(peers) > 0 && !strings.Contains(f.local.Node.InitialCluster, etcd.DefaultPeerURL)
	if isMeantForCluster && f.local.serves(m) && m.hasDefaultPeerURL() {
		return "it first started with the default peer URL " + etcd.DefaultPeerURL + ", so it ignores --initial-cluster, which names " +
			oneLine(strings.Join(etcd.Shown(peers), ", "))
	}
	return ""
}

func (m Member) hasDefaultPeerURL() bool {
	return slices.Equal(m.PeerURLs, []string{etcd.DefaultPeerURL})
}

// ownCluster reports a member that has begun a cluster of its own by accident.
func (j *judge) ownCluster() {
	for _, m := range j.facts.Members {
		why, rivals := j.facts.whyAlone(m), j.facts.rivals()
		if why == "" || slices.ContainsFunc(rivals, func(s recovery.Sighting) bool { return !j.facts.isTwin(s) }) { // the steps that end the split include the peer URL
			continue
		}
		const evidence = "this etcd is a cluster of its own: %s"
		// A static pod gets the defaults only from a restore. A packaged etcd also starts with them, before it has any settings.
		if wasRestored := j.facts.local.Node.Etcd.Manager == distro.Kubelet; wasRestored && len(rivals) > 0 {
			j.offer(m.Label(), problem.OwnCluster, j.split().Ways(), evidence, why)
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
