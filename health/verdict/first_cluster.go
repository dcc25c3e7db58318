package verdict

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// sameCluster reports a cluster that has taken the place of the first one, answers beside it, or has lost revisions.
func (j *judge) sameCluster() {
	const next = "if a member was started with an empty disk, stop it, and start the others\n" +
		"if you have restored or reinstalled the cluster, start this command again"
	first := j.facts.FirstCluster
	if members := j.facts.Displaced(); members != nil && j.facts.Cluster.HasList() {
		members = slices.SortedStableFunc(slices.Values(members), func(a, b cluster.Member) int { return strings.Compare(a.Label(), b.Label()) })
		j.find(problem.Critical, "", problem.AnotherCluster, next,
			"ANOTHER CLUSTER answers now: %s instead of %s, whose members were %s", j.facts.Cluster.IDHex, output.ID(first.ID), Names(members))
	} else if first != nil && first.FellTo > 0 {
		j.lostRevisions(first)
	} else if first != nil && first.RestoredAfter > 0 {
		j.find(problem.Warning, "", problem.ClusterRestored, "if you have restored the cluster, start this command again",
			"the cluster was restored from a backup after revision %d: any changes after that backup are lost", first.RestoredAfter)
	}
	for _, o := range j.facts.OtherClusters {
		j.find(problem.Critical, "", problem.AnotherCluster, "find out which cluster has the data, because one may have started with an empty disk; otherwise, check --endpoints",
			"ANOTHER CLUSTER answers at %s: %s", o.URL, o.ClusterIDHex)
	}
}

// lostRevisions reports a revision that has gone back. If it is high again, either the data has returned or new writes have replaced it.
func (j *judge) lostRevisions(first *cluster.FirstCluster) {
	again := hint.Steps{{If: "the data is back, or if you have restored the cluster", Why: "start this command again"}}
	find := distro.AfterDataLoss(hint.Step{
		If: distro.AllDataIsLost, Why: `stop the members, and restore a backup; see "Quorum is lost" in`, Command: "etcdkit help recovery",
	})
	if first.Latest < first.Revision {
		j.advise(problem.Critical, "", problem.DataLost, find.Or(again...), "DATA WAS LOST: the revision went back from %d to %d", first.Revision, first.FellTo)
		return
	}
	j.advise(problem.Critical, "", problem.DataLost, again.Or(find...),
		"DATA MAY BE LOST: the revision went back from %d to %d, and has reached %d again", first.Revision, first.FellTo, first.Revision)
}
