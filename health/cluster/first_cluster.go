package cluster

import (
	"cmp"
	"maps"
	"slices"
)

// FirstCluster is the cluster that a repeated check has seen first. A member that has lost its disk can look like a
// healthy cluster, so later checks are compared with this one.
type FirstCluster struct {
	ID            uint64
	members       []Member          // the last known ones
	Strangers     []string          // silent endpoints of the caller that belonged to no member; they may have the data
	SplitOff      []string          // endpoints of voters that have left the list together, and may still run
	balancers     []string          // endpoints at which several members have answered
	Revision      int64             // the highest one that a member has reported
	FellTo        int64             // a lower one that a later linearizable read has returned, else 0
	seenAt        map[string]uint64 // the last member that has answered at each endpoint
	Latest        int64             // the one that the last read has returned
	slowest       *Status           // of the member that had applied the fewest entries
	RestoredAfter int64             // the last revision before a restore that did not lower it, else 0
}

// KeepFirst sets the first cluster. previous can be nil.
func (f *Facts) KeepFirst(previous *Facts) {
	if previous != nil {
		f.FirstCluster = previous.FirstCluster
	}
	if !f.Cluster.HasList() || f.Displaced() != nil {
		return
	}
	first, revision, applied := FirstCluster{ID: f.Cluster.ID}, int64(0), int64(0)
	for _, m := range f.Members {
		if !m.Listed && !m.Reachable {
			first.Strangers = append(first.Strangers, m.Endpoint)
		}
		if m.Reads != nil {
			revision = max(revision, m.Reads.Revision)
		}
		if m.Listed && m.Status != nil { // also without quorum, because etcd applies only committed entries
			applied = max(applied, m.Status.Revision)
		}
	}
	if f.FirstCluster != nil {
		first = *f.FirstCluster
	}
	for _, m := range f.Members {
		if m.Balancer && !slices.Contains(first.balancers, m.Endpoint) {
			first.balancers = append(slices.Clip(first.balancers), m.Endpoint)
		}
	}
	first.findRestore(f.Members)
	first.SplitOff = slices.Concat(first.SplitOff, splitOff(first.members, f.Listed()))
	first.members = f.Listed()
	if first.FellTo == 0 && revision > 0 && revision < first.Revision {
		first.FellTo = revision
	} else if first.FellTo == 0 {
		first.Revision = max(first.Revision, revision, applied)
	}
	first.Latest = cmp.Or(revision, first.Latest)
	seenAt := make(map[string]uint64)
	maps.Copy(seenAt, first.seenAt)
	for _, m := range first.members {
		if m.Reachable {
			seenAt[WithoutScheme(m.Endpoint)] = m.ID
		}
	}
	first.seenAt, f.FirstCluster = seenAt, &first
}

// findRestore notices a revision that has risen by more than the log of raft, as after a restore with a bump. It must be called before the revision is updated.
func (first *FirstCluster) findRestore(members []Member) {
	const inFlight = 10_000 // a status does not read the revision and the indexes at the same time
	var slowest *Status
	for _, m := range members {
		now, before := m.Status, first.slowest
		if now == nil || now.Applied == 0 || (!m.Listed && !m.Balancer) {
			continue
		}
		if before != nil && now.Revision > max(first.Revision, before.Revision) {
			entries := int64(max(now.Index, now.Applied)) - int64(before.Applied)
			if entries < 0 || now.Revision-before.Revision > entries+inFlight { // one entry creates at most one revision
				first.RestoredAfter = cmp.Or(first.RestoredAfter, max(first.Revision, before.Revision))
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
	if f.FirstCluster == nil {
		return false
	}
	id, seen := f.FirstCluster.seenAt[WithoutScheme(endpoint)]
	return seen && !slices.ContainsFunc(f.FirstCluster.members, func(m Member) bool { return m.ID == id })
}

// IsFirstCluster reports whether the member list comes from the cluster that a repeated check has seen first.
func (f *Facts) IsFirstCluster() bool {
	return f.FirstCluster != nil && f.FirstCluster.ID == f.Cluster.ID
}

// Displaced returns the members of the first cluster, unless it has returned the member list in this check.
func (f *Facts) Displaced() []Member {
	if f.FirstCluster == nil || f.FirstCluster.ID == f.Cluster.ID {
		return nil
	}
	return f.FirstCluster.members
}
