package cluster

import "slices"

// HadBalancer reports whether an earlier check has found a load balancer. f can be nil.
func (f *Facts) HadBalancer() bool {
	return f != nil && f.FirstCluster != nil && len(f.FirstCluster.balancers) > 0
}

// HasBalancerAt reports whether an endpoint was a load balancer. f can be nil.
func (f *Facts) HasBalancerAt(endpoint string) bool {
	return f.HadBalancer() && HasURL(f.FirstCluster.balancers, endpoint)
}

// HasBalancer reports whether a member may answer through a load balancer although it is not seen.
func (f Facts) HasBalancer() bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool { return m.Balancer && m.Reachable })
}
