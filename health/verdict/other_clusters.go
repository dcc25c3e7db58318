package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file reports other clusters on the nodes of this one. Package peerports compares the answers of the nodes.

// formerPeers reports the other clusters that run on former peers of this node.
func (j *judge) formerPeers() {
	own := j.facts.OwnAnswer()
	for i, seen := range j.facts.FormerPeers {
		url, described := cluster.OneLine(seen.URL), describe(seen, own.Cluster)+j.revisionsBeside(seen)
		isSameRival := func(earlier peerports.Observation) bool {
			return cluster.IsRival(earlier, own) && !earlier.IsOtherCluster(seen)
		}
		switch {
		case j.facts.IsTwin(seen): // see ownCluster
		case cluster.IsRival(seen, own) && slices.ContainsFunc(j.facts.FormerPeers[:i], isSameRival): // it has been reported
		case cluster.IsRival(seen, own) && j.facts.HasLeftBehind(seen):
			j.find(problem.Critical, "", problem.AnotherCluster, cluster.SplitNext, "this etcd is alone, but ANOTHER CLUSTER at %s still lists this node: %s", url, described)
		case cluster.IsRival(seen, own):
			j.find(problem.Critical, "", problem.AnotherCluster, cluster.SplitNext, "ANOTHER CLUSTER answers at %s, a former peer of this node: %s", url, described)
		case !seen.IsAmong(j.facts.Past.Peers): // any host can connect to the peer port
		case seen.State == peerports.Hangs: // a retired machine stays off forever, so that is no gap
			j.gap("", problem.GroupQuorum, "whether another cluster runs at "+url+": this former peer did not answer in time")
		case seen.IsUnrelated && len(seen.Members) > 0 && seen.IsOtherCluster(own):
			j.find(problem.Info, "", problem.UnrelatedCluster, "nothing, if that address was given to another machine", "an unrelated cluster answers at %s, the address of a former peer: %s", url, described)
		}
	}
}

// secondCluster reports another cluster at the address of a member.
func (j *judge) secondCluster(m cluster.Member) {
	j.find(problem.Critical, m.Label(), problem.AnotherCluster, cluster.SplitNext,
		"ANOTHER CLUSTER answers at %s, the address of this member: %s", m.SecondCluster.URL, describe(*m.SecondCluster, j.facts.Cluster.ID))
}

// describe names a cluster for somebody who knows the one with the given ID.
func describe(seen peerports.Observation, known uint64) string {
	var names []string
	for _, m := range seen.Members {
		names = append(names, cluster.OneLine(cmp.Or(m.Name, output.ID(m.ID))))
	}
	slices.Sort(names)
	id := "the ID " + output.ID(seen.Cluster)
	if seen.Cluster == known {
		id = "the same ID"
	}
	return "it has " + id + ", and consists of " + strings.Join(names, ", ")
}

// revisionsBeside returns the revisions of both clusters as the end of a sentence, or "" if they are unknown.
func (j *judge) revisionsBeside(seen peerports.Observation) string {
	var own int64
	for _, m := range j.facts.Listed() {
		own = max(own, cmp.Or(m.Status, &cluster.Status{}).Revision)
	}
	if own == 0 || seen.Status == nil {
		return ""
	}
	return fmt.Sprintf("; its revision is %d, and this node's is %d", seen.Status.Revision, own)
}

// whyAlone returns the evidence that the member of this node was configured for a cluster only after its first start, or "".
//
// The default ID and an --initial-cluster with further members are not enough: a cluster that has grown from such a
// member, and was then shrunk to it on purpose, has both.
func whyAlone(f cluster.Facts, m cluster.Member) string {
	isOnlyMember := m.Listed && len(f.Listed()) == 1
	if !isOnlyMember {
		return ""
	}
	var twins []string
	for _, peer := range f.FormerPeers {
		if f.IsTwin(peer) {
			twins = append(twins, peer.URL)
		}
	}
	if len(twins) > 0 {
		return "it first started with etcd's defaults, so it ignores --initial-cluster; another etcd with the same IDs answers at " + cluster.OneLine(strings.Join(twins, ", "))
	}
	peers := f.Local.Node.ConfiguredPeers()
	isMeantForCluster := len(peers) > 0 && !strings.Contains(f.Local.Node.InitialCluster, etcd.DefaultPeerURL)
	if isMeantForCluster && f.Local.Serves(m) && m.HasDefaultPeerURL() {
		return "it first started with the default peer URL " + etcd.DefaultPeerURL + ", so it ignores --initial-cluster, which names " +
			cluster.OneLine(strings.Join(etcd.Shown(peers), ", "))
	}
	return ""
}

// ownCluster reports a member that has begun a cluster of its own by accident.
func (j *judge) ownCluster() {
	rivals := j.facts.Rivals()
	if slices.ContainsFunc(rivals, func(s peerports.Observation) bool { return !j.facts.IsTwin(s) }) { // the steps that end the split include the peer URL
		return
	}
	severity := problem.Warning
	if wasRestored := j.facts.Local.Node.Etcd.Manager == distro.Kubelet; wasRestored && len(rivals) > 0 { // only a package starts etcd before it has any settings
		severity = problem.Critical
	}
	for _, m := range j.facts.Members {
		if why := whyAlone(j.facts, m); why != "" {
			j.find(severity, m.Label(), problem.OwnCluster, cluster.SplitNext, "this etcd is a cluster of its own: %s", why)
		}
	}
}
