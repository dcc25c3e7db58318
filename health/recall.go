package health

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// firstCluster is the cluster that a repeated check has seen first, with its last known members. If another one answers
// later, it may be a member that has lost its disk, while those with the data are down.
type firstCluster struct {
	id      uint64
	members []Member
}

// keepFirst sets the first cluster. previous can be nil.
func (f *Facts) keepFirst(previous *Facts) {
	if previous != nil {
		f.first = previous.first
	}
	if f.Cluster.HasList() && (f.first == nil || f.first.id == f.Cluster.ID) {
		f.first = &firstCluster{f.Cluster.ID, f.Listed()}
	}
}

// displaced returns the members of the first cluster if another one answers now.
func (f *Facts) displaced() []Member {
	if f.first == nil || f.first.id == f.Cluster.ID {
		return nil
	}
	return f.first.members
}

// sameCluster reports a cluster that has taken the place of the first one.
func (j *judge) sameCluster() {
	if members := j.facts.displaced(); members != nil && j.facts.Cluster.HasList() {
		members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.Label(), b.Label()) })
		j.find(Critical, "", KindMembers,
			"if a member was started with an empty disk, stop it, and start the others\nif you have restored or reinstalled the cluster, start this command again",
			"ANOTHER CLUSTER answers now: %s instead of %s, whose members were %s", j.facts.Cluster.IDHex, output.ID(j.facts.first.id), Names(members))
	}
}

// recall completes a check in which nobody has returned the member list, with the names and IDs from an earlier result.
// Otherwise the members would be mere endpoints. That happens if no member answers, if only a learner does, or if the
// last one dies between two requests. The gaps follow their members.
func recall(members []Member, gaps []Gap, previous *Facts) []Member {
	if previous == nil || slices.ContainsFunc(members, previous.isStranger) {
		return members
	}
	all := make([]Member, 0, len(previous.Members))
	for _, old := range previous.Members {
		if !old.Listed {
			continue
		}
		m := Member{Endpoint: old.Endpoint, Error: old.Error, hint: old.hint, refused: old.refused}
		i := slices.IndexFunc(members, old.answersAs)
		if i >= 0 {
			m = members[i]
			members = slices.Delete(members, i, i+1)
		}
		label := m.Label() // "" for a member that has never started
		m.Listed, m.Name, m.ID, m.IDHex, m.Learner, m.label = true, old.Name, old.ID, old.IDHex, old.Learner, old.label
		m.PeerURLs, m.ClientURLs = old.PeerURLs, old.ClientURLs
		for j := range gaps {
			if gaps[j].Member == label && label != "" {
				gaps[j].Member = m.Label()
			}
		}
		all = append(all, m)
	}
	return append(all, members...)
}

// answersAs reports whether the result of asking an endpoint is about m. Without an ID in the result, the endpoint decides.
func (m Member) answersAs(result Member) bool {
	if result.Reachable && result.ID != 0 {
		return result.ID == m.ID
	}
	return m.isAt(result.Endpoint)
}

func (m Member) isAt(endpoint string) bool {
	return WithoutScheme(endpoint) == WithoutScheme(m.Endpoint) || HasURL(m.ClientURLs, endpoint)
}

// isStranger reports whether an endpoint has answered, but not as a member in the list of f.
func (f *Facts) isStranger(m Member) bool {
	return m.Reachable && !slices.ContainsFunc(f.Listed(), func(old Member) bool { return old.answersAs(m) })
}

// withoutFormerMembers removes the silent endpoints of known members that have left the member list. f can be nil.
func (f *Facts) withoutFormerMembers(probes []*probe) []*probe {
	return slices.DeleteFunc(probes, func(p *probe) bool { return f != nil && !p.Listed && !p.Reachable && f.hasMemberAt(p.Endpoint) })
}

func (f *Facts) hasMemberAt(endpoint string) bool {
	return slices.ContainsFunc(slices.Concat(f.Members, f.displaced()), func(m Member) bool { return m.Listed && m.isAt(endpoint) })
}

// withoutOtherClusters closes and removes the probes that now belong to another cluster than the rest, for example after a start
// with an empty disk. Once a check has seen one cluster, that is a problem of a member, and not a wrong list of endpoints. f can be nil.
func (f *Facts) withoutOtherClusters(probes []*probe) []*probe {
	if f == nil || f.first == nil || oneCluster(probes) == nil {
		return probes
	}
	weights := map[uint64]int{} // by cluster; a member that returns the list counts more than all that do not
	for _, p := range probes {
		if p.list != nil {
			weights[p.who.cluster] += len(probes)
		} else if p.who.cluster != 0 {
			weights[p.who.cluster]++
		}
	}
	stays := f.Cluster.ID
	for _, p := range probes {
		if weights[p.who.cluster] > weights[stays] {
			stays = p.who.cluster
		}
	}
	if weights[f.first.id] >= len(probes) {
		stays = f.first.id
	}
	return slices.DeleteFunc(probes, func(p *probe) bool {
		if p.who.cluster == 0 || p.who.cluster == stays {
			return false
		}
		closeAll([]*probe{p})
		return true
	})
}

// next returns the endpoints to ask in the check after this one: the members that answered, so that
// repeated checks survive the member that the caller named. A given endpoint that answered stays even if it belongs
// to no known member, because it may belong to another cluster. If nobody returned the member list, next returns all
// endpoints that are known.
func (f *Facts) next(given []string) []string {
	if f == nil {
		return given
	}
	var answered []string
	all := slices.Clone(given)
	for _, m := range f.Members {
		if m.Reachable && (m.Listed || slices.Contains(given, m.Endpoint)) {
			answered = append(answered, m.Endpoint)
		}
		if m.Endpoint != "" && !slices.Contains(all, m.Endpoint) {
			all = append(all, m.Endpoint)
		}
	}
	for _, m := range f.displaced() { // they may return
		if m.Endpoint != "" && !slices.Contains(all, m.Endpoint) {
			all = append(all, m.Endpoint)
		}
	}
	if len(answered) > 0 && f.Cluster.HasList() && f.displaced() == nil {
		return answered
	}
	return all
}

// HasList reports whether a member has returned the member list in this check.
func (c Cluster) HasList() bool { return c.ID != 0 }

// isMemberList reports whether the gap says that nobody has returned the member list.
func (g Gap) isMemberList() bool { return g.Check == KindMembers && g.Member == "" }
