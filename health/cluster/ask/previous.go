package ask

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// withoutOtherClusters closes and removes the probes that now belong to another cluster than the rest, for example after a start
// with an empty disk. Once a check has seen one cluster, that is a problem, and not a wrong list of endpoints. others are
// the answers at endpoints of no known member. f can be nil.
func withoutOtherClusters(f *cluster.Facts, probes []*probe) (_ []*probe, others []cluster.OtherAnswer) {
	if f == nil || f.FirstCluster == nil || oneCluster(probes) == nil {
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
	stays, isListed := f.FirstCluster.ID, weights[f.FirstCluster.ID] >= len(probes)
	for _, p := range probes {
		if !isListed && weights[p.who.cluster] > weights[stays] {
			stays = p.who.cluster
		}
	}
	probes = slices.DeleteFunc(probes, func(p *probe) bool {
		if p.who.cluster == 0 || p.who.cluster == stays {
			return false
		}
		if !f.HasMemberAt(p.Endpoint) { // a member is asked again, and has a problem of its own
			others = append(others, (&otherMemberError{p.Endpoint, p.who.member, p.who.cluster}).answer())
		}
		closeAll([]*probe{p})
		return true
	})
	return probes, others
}

// recall completes a check in which nobody has returned the member list, with the names and IDs from an earlier result.
// Otherwise the members would be mere endpoints. That happens if no member answers, if only a learner does, or if the
// last one dies between two requests. The gaps follow their members.
func recall(members []cluster.Member, gaps []problem.Gap, previous *cluster.Facts) []cluster.Member {
	if previous == nil || slices.ContainsFunc(members, previous.IsStranger) {
		return members
	}
	all := make([]cluster.Member, 0, len(previous.Members))
	for _, old := range previous.Members {
		if !old.Listed {
			continue
		}
		m := cluster.Member{Endpoint: old.Endpoint, Error: old.Error, Hint: old.Hint, Cause: old.Cause}
		i := slices.IndexFunc(members, old.AnswersAs)
		if i >= 0 {
			m = members[i]
			members = slices.Delete(members, i, i+1)
		}
		label := m.Label() // "" for a member that has never started
		m.Listed, m.Name, m.ID, m.IDHex, m.Learner, m.UniqueLabel = true, old.Name, old.ID, old.IDHex, old.Learner, old.UniqueLabel
		m.PeerURLs, m.ClientURLs, m.Alias = old.PeerURLs, old.ClientURLs, old.Alias
		for j := range gaps {
			if gaps[j].Member == label && label != "" {
				gaps[j].Member = m.Label()
			}
		}
		all = append(all, m)
	}
	return append(all, members...)
}

// withoutFormerMembers removes the silent endpoints of known members that have left the member list. f can be nil.
func withoutFormerMembers(f *cluster.Facts, probes []*probe) []*probe {
	return slices.DeleteFunc(probes, func(p *probe) bool {
		return f != nil && !p.Listed && !p.Reachable && (f.HasMemberAt(p.Endpoint) || (f.FirstCluster != nil && slices.Contains(f.FirstCluster.SplitOff, p.Endpoint)))
	})
}

// nextEndpoints returns the endpoints to ask in the check after this one: the members that answered, so that
// repeated checks survive the member that the caller named. An endpoint that answered stays even if it belongs
// to no known member, because some members may have formed a second cluster. If nobody returned the member list, next returns all
// endpoints that are known.
func nextEndpoints(f *cluster.Facts, given []string) []string {
	if f == nil {
		return given
	}
	var answered []string
	all := slices.Clone(given)
	for _, m := range f.Members {
		if m.Reachable {
			answered = append(answered, m.Endpoint)
		}
		if m.Endpoint != "" && !slices.Contains(all, m.Endpoint) {
			all = append(all, m.Endpoint)
		}
	}
	if f.FirstCluster != nil && len(answered) > 0 {
		answered, all = append(answered, f.FirstCluster.Strangers...), append(all, f.FirstCluster.Strangers...)
		for _, endpoint := range f.FirstCluster.SplitOff {
			if !slices.Contains(answered, endpoint) {
				answered = append(answered, endpoint)
			}
		}
	}
	for _, m := range f.Displaced() { // they may return
		if m.Endpoint != "" && !slices.Contains(all, m.Endpoint) {
			all = append(all, m.Endpoint)
		}
	}
	if len(answered) > 0 && f.Cluster.HasList() && f.Displaced() == nil {
		return answered
	}
	return all
}
