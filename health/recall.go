package health

import "slices"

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
		m := Member{Endpoint: old.Endpoint, Error: old.Error, hint: old.hint, cause: old.cause}
		i := slices.IndexFunc(members, old.answersAs)
		if i >= 0 {
			m = members[i]
			members = slices.Delete(members, i, i+1)
		}
		label := m.Label() // "" for a member that has never started
		m.Listed, m.Name, m.ID, m.IDHex, m.Learner, m.label = true, old.Name, old.ID, old.IDHex, old.Learner, old.label
		m.PeerURLs, m.ClientURLs, m.alias = old.PeerURLs, old.ClientURLs, old.alias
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
	if result.Balancer {
		return false
	}
	if result.Reachable && result.ID != 0 {
		return result.ID == m.ID
	}
	return m.isAt(result.Endpoint)
}

func (m Member) isAt(endpoint string) bool {
	return WithoutScheme(endpoint) == WithoutScheme(m.Endpoint) || m.advertises(endpoint)
}

// isStranger reports whether an endpoint has answered, but not as a member in the list of f.
func (f *Facts) isStranger(m Member) bool {
	return m.Reachable && !m.Balancer && !slices.ContainsFunc(f.Listed(), func(old Member) bool { return old.answersAs(m) })
}

// withoutFormerMembers removes the silent endpoints of known members that have left the member list. f can be nil.
func (f *Facts) withoutFormerMembers(probes []*probe) []*probe {
	return slices.DeleteFunc(probes, func(p *probe) bool {
		return f != nil && !p.Listed && !p.Reachable && (f.hasMemberAt(p.Endpoint) || (f.first != nil && slices.Contains(f.first.splitOff, p.Endpoint)))
	})
}

func (f *Facts) hasMemberAt(endpoint string) bool {
	return slices.ContainsFunc(slices.Concat(f.Members, f.displaced()), func(m Member) bool { return m.Listed && m.isAt(endpoint) })
}

// next returns the endpoints to ask in the check after this one: the members that answered, so that
// repeated checks survive the member that the caller named. An endpoint that answered stays even if it belongs
// to no known member, because some members may have formed a second cluster. If nobody returned the member list, next returns all
// endpoints that are known.
func (f *Facts) next(given []string) []string {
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
	if f.first != nil && len(answered) > 0 {
		answered, all = append(answered, f.first.strangers...), append(all, f.first.strangers...)
		for _, endpoint := range f.first.splitOff {
			if !slices.Contains(answered, endpoint) {
				answered = append(answered, endpoint)
			}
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
