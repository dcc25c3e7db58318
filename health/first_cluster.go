package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// firstCluster is the cluster that a repeated check has seen first. A member that has lost its disk can look like a
// healthy cluster, so later checks are compared with this one.
type firstCluster struct {
	id            uint64
	members       []Member          // the last known ones
	strangers     []string          // silent endpoints of the caller that belonged to no member; they may have the data
	splitOff      []string          // endpoints of voters that have left the list together, and may still run
	balancers     []string          // endpoints at which several members have answered
	revision      int64             // the highest one that a member has reported
	fellTo        int64             // a lower one that a later linearizable read has returned, else 0
	seenAt        map[string]uint64 // the last member that has answered at each endpoint
	latest        int64             // the one that the last read has returned
	slowest       *Status           // of the member that had applied the fewest entries
	restoredAfter int64             // the last revision before a restore that did not lower it, else 0
}

// keepFirst sets the first cluster. previous can be nil.
func (f *Facts) keepFirst(previous *Facts) {
	if previous != nil {
		f.first = previous.first
	}
	if !f.Cluster.HasList() || f.displaced() != nil {
		return
	}
	first, revision, applied := firstCluster{id: f.Cluster.ID}, int64(0), int64(0)
	for _, m := range f.Members {
		if !m.Listed && !m.Reachable {
			first.strangers = append(first.strangers, m.Endpoint)
		}
		if m.Reads != nil {
			revision = max(revision, m.Reads.revision)
		}
		if m.Listed && m.Status != nil { // also without quorum, because etcd applies only committed entries
			applied = max(applied, m.Status.Revision)
		}
	}
	if f.first != nil {
		first = *f.first
	}
	for _, m := range f.Members {
		if m.Balancer && !slices.Contains(first.balancers, m.Endpoint) {
			first.balancers = append(slices.Clip(first.balancers), m.Endpoint)
		}
	}
	first.findRestore(f.Members)
	first.splitOff = slices.Concat(first.splitOff, splitOff(first.members, f.Listed()))
	first.members = f.Listed()
	if first.fellTo == 0 && revision > 0 && revision < first.revision {
		first.fellTo = revision
	} else if first.fellTo == 0 {
		first.revision = max(first.revision, revision, applied)
	}
	first.latest = cmp.Or(revision, first.latest)
	seenAt := make(map[string]uint64)
	maps.Copy(seenAt, first.seenAt)
	for _, m := range first.members {
		if m.Reachable {
			seenAt[WithoutScheme(m.Endpoint)] = m.ID
		}
	}
	first.seenAt, f.first = seenAt, &first
}

// findRestore notices a revision that has risen by more than the log of raft, as after a restore with a bump. It must be called before the revision is updated.
func (first *firstCluster) findRestore(members []Member) {
	const inFlight = 10_000 // a status does not read the revision and the indexes at the same time
	var slowest *Status
	for _, m := range members {
		now, before := m.Status, first.slowest
		if now == nil || now.Applied == 0 || (!m.Listed && !m.Balancer) {
			continue
		}
		if before != nil && now.Revision > max(first.revision, before.Revision) {
			entries := int64(max(now.Index, now.Applied)) - int64(before.Applied)
			if entries < 0 || now.Revision-before.Revision > entries+inFlight { // one entry creates at most one revision
				first.restoredAfter = cmp.Or(first.restoredAfter, max(first.revision, before.Revision))
			}
		}
		if slowest == nil || now.Applied < slowest.Applied {
			slowest = now
		}
	}
	first.slowest = cmp.Or(slowest, first.slowest)
}

// splitOff returns the endpoints of the voters that a list no longer has, if they were a quorum. etcd's
// --force-new-cluster does that, and the others can then go on as a second cluster with the same ID.
func splitOff(before, now []Member) (endpoints []string) {
	voters := slices.DeleteFunc(slices.Clone(before), func(m Member) bool { return m.Learner })
	for _, old := range voters {
		if old.Endpoint != "" && !slices.ContainsFunc(now, func(m Member) bool { return m.ID == old.ID }) {
			endpoints = append(endpoints, old.Endpoint)
		}
	}
	if 2*len(endpoints) <= len(voters) {
		return nil
	}
	return endpoints
}

// HasLeft reports whether the member that an earlier check has reached at an endpoint is no longer in the member list.
func (f *Facts) HasLeft(endpoint string) bool {
	if f.first == nil {
		return false
	}
	id, seen := f.first.seenAt[WithoutScheme(endpoint)]
	return seen && !slices.ContainsFunc(f.first.members, func(m Member) bool { return m.ID == id })
}

// IsFirstCluster reports whether the member list comes from the cluster that a repeated check has seen first.
func (f *Facts) IsFirstCluster() bool { return f.first != nil && f.first.id == f.Cluster.ID }

// displaced returns the members of the first cluster, unless it has returned the member list in this check.
func (f *Facts) displaced() []Member {
	if f.first == nil || f.first.id == f.Cluster.ID {
		return nil
	}
	return f.first.members
}

// withoutOtherClusters closes and removes the probes that now belong to another cluster than the rest, for example after a start
// with an empty disk. Once a check has seen one cluster, that is a problem, and not a wrong list of endpoints. others are
// the answers at endpoints of no known member. f can be nil.
func (f *Facts) withoutOtherClusters(probes []*probe) (_ []*probe, others []OtherAnswer) {
	if f == nil || f.first == nil || oneCluster(probes) == nil {
		return probes, nil
	}
	weights := map[uint64]int{} // by cluster; a member that returns the list counts more than all that do not
	for _, p := range probes {
		if p.list != nil {
			weights[p.who.cluster] += len(probes)
		} else if p.who.cluster != 0 {
			weights[p.who.cluster]++
		}
	}
	stays, isListed := f.first.id, weights[f.first.id] >= len(probes)
	for _, p := range probes {
		if !isListed && weights[p.who.cluster] > weights[stays] {
			stays = p.who.cluster
		}
	}
	probes = slices.DeleteFunc(probes, func(p *probe) bool {
		if p.who.cluster == 0 || p.who.cluster == stays {
			return false
		}
		if !f.hasMemberAt(p.Endpoint) { // a member is asked again, and has a problem of its own
			others = append(others, (&otherMemberError{p.Endpoint, p.who.member, p.who.cluster}).answer())
		}
		closeAll([]*probe{p})
		return true
	})
	return probes, others
}

// sameCluster reports a cluster that has taken the place of the first one, answers beside it, or has lost revisions.
func (j *judge) sameCluster() {
	const next = "if a member was started with an empty disk, stop it, and start the others\n" +
		"if you have restored or reinstalled the cluster, start this command again"
	first := j.facts.first
	if members := j.facts.displaced(); members != nil && j.facts.Cluster.HasList() {
		members = slices.SortedStableFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.Label(), b.Label()) })
		j.find(Critical, "", problem.AnotherCluster, next,
			"ANOTHER CLUSTER answers now: %s instead of %s, whose members were %s", j.facts.Cluster.IDHex, output.ID(first.id), Names(members))
	} else if first != nil && first.fellTo > 0 {
		j.lostRevisions(first)
	} else if first != nil && first.restoredAfter > 0 {
		j.find(Warning, "", problem.ClusterRestored, "if you have restored the cluster, start this command again",
			"the cluster was restored from a backup after revision %d: any changes after that backup are lost", first.restoredAfter)
	}
	for _, o := range j.facts.others {
		j.find(Critical, "", problem.AnotherCluster, "find out which cluster has the data, because one may have started with an empty disk; otherwise, check --endpoints",
			"ANOTHER CLUSTER answers at %s: %s", o.URL, o.ClusterIDHex)
	}
}

// lostRevisions reports a revision that has gone back. If it is high again, either the data has returned or new writes have replaced it.
func (j *judge) lostRevisions(first *firstCluster) {
	again := hint.Steps{{If: "the data is back, or if you have restored the cluster", Why: "start this command again"}}
	find := distro.AfterDataLoss(hint.Step{
		If: distro.AllDataIsLost, Why: `stop the members, and restore a backup; see "Quorum is lost" in`, Command: "etcdkit help recovery",
	})
	if first.latest < first.revision {
		j.advise(Critical, "", problem.DataLost, find.Or(again...), "DATA WAS LOST: the revision went back from %d to %d", first.revision, first.fellTo)
		return
	}
	j.advise(Critical, "", problem.DataLost, again.Or(find...),
		"DATA MAY BE LOST: the revision went back from %d to %d, and has reached %d again", first.revision, first.fellTo, first.revision)
}
