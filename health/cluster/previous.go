package cluster

import "slices"

// AnswersAs reports whether the result of asking an endpoint is about m. Without an ID in the result, the endpoint decides.
func (m Member) AnswersAs(result Member) bool {
	if result.Balancer {
		return false
	}
	if result.Reachable && result.ID != 0 {
		return result.ID == m.ID
	}
	return m.isAt(result.Endpoint)
}

func (m Member) isAt(endpoint string) bool {
	return WithoutScheme(endpoint) == WithoutScheme(m.Endpoint) || m.Advertises(endpoint)
}

// IsStranger reports whether an endpoint has answered, but not as a member in the list of f.
func (f *Facts) IsStranger(m Member) bool {
	return m.Reachable && !m.Balancer && !slices.ContainsFunc(f.Listed(), func(old Member) bool { return old.AnswersAs(m) })
}

// HasMemberAt reports whether a known member was asked at an endpoint, or advertises it.
func (f *Facts) HasMemberAt(endpoint string) bool {
	return slices.ContainsFunc(slices.Concat(f.Members, f.Displaced()), func(m Member) bool { return m.Listed && m.isAt(endpoint) })
}
