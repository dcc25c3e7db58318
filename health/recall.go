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
		m := Member{Endpoint: old.Endpoint, Error: old.Error, hint: old.hint, refused: old.refused}
		i := slices.IndexFunc(members, func(n Member) bool {
			if n.Reachable {
				return n.ID == old.ID
			}
			return WithoutScheme(n.Endpoint) == WithoutScheme(old.Endpoint) || HasURL(old.ClientURLs, n.Endpoint)
		})
		if i >= 0 {
			m = members[i]
			members = slices.Delete(members, i, i+1)
		}
		label := m.Label()
		m.Listed, m.Name, m.ID, m.IDHex, m.Learner, m.label = true, old.Name, old.ID, old.IDHex, old.Learner, old.label
		m.PeerURLs, m.ClientURLs = old.PeerURLs, old.ClientURLs
		for j := range gaps {
			if gaps[j].Member == label {
				gaps[j].Member = m.Label()
			}
		}
		all = append(all, m)
	}
	return append(all, members...)
}

// isStranger reports whether an endpoint has answered, but not as a member in the list of f.
func (f *Facts) isStranger(m Member) bool {
	return m.Reachable && !slices.ContainsFunc(f.Members, func(old Member) bool { return old.Listed && old.ID == m.ID })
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
	if len(answered) > 0 && f.Cluster.HasList() {
		return answered
	}
	return all
}

// HasList reports whether a member has returned the member list in this check.
func (c Cluster) HasList() bool { return c.ID != 0 }
