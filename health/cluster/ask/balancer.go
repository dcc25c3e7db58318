package ask

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// BalancerTries is the most connections over which one request is sent to an endpoint that may be a load balancer.
const BalancerTries = 5

// askPastLearner replaces the answer of a learner, which lacks the member list, if a new connection to the same endpoint reaches a voter.
func (p *probe) askPastLearner(ctx context.Context, access Access, opts cluster.Options) {
	for try := 1; try < BalancerTries && p.listRefused; try++ {
		other := &probe{Endpoint: p.Endpoint}
		other.ask(ctx, access, opts)
		if other.list != nil {
			*p, *other = *other, *p
		}
		closeAll([]*probe{other})
		if !other.Reachable {
			return
		}
	}
}

// separateBalancers finds the members that have only answered through a load balancer. The next request there can reach another
// member, so the endpoint becomes a probe of its own, which represents the cluster. The member counts as not seen.
func separateBalancers(ctx context.Context, access Access, probes []*probe, list *clientv3.MemberListResponse, opts cluster.Options) []*probe {
	// Few members make it likely that the same one answers by chance. More requests are only worth it if no member has a URL of its own.
	const tries = 12
	suspected := opts.Previous.HadBalancer() || slices.ContainsFunc(probes, func(p *probe) bool {
		return p.Listed && (p.shared || (!p.Reachable && len(p.ClientURLs) > 0))
	})
	if opts.Only || !suspected {
		return probes
	}
	hasOneOwner := func(p *probe) bool { return owners(list.Members, p.Endpoint) == 1 }
	anyAtOwnURL := slices.ContainsFunc(probes, func(p *probe) bool { return p.Reachable && cluster.HasURL(p.ClientURLs, p.Endpoint) && hasOneOwner(p) })
	isBalanced := func(p *probe) bool {
		return p.shared || opts.Previous.HasBalancerAt(p.Endpoint) || (!anyAtOwnURL && p.isShared(ctx, opts, tries))
	}
	clusterID := list.Header.GetClusterId()
	for i := range len(probes) {
		p := probes[i]
		if !p.Listed || p.Status == nil || hasOneOwner(p) || !isBalanced(p) {
			continue
		}
		probes[i] = p.elsewhere(ctx, access, p.Endpoint, clusterID, opts)
		if probes[i].Reachable {
			continue
		}
		for k, o := range probes {
			if o.Listed && cluster.HasURL(o.ClientURLs, p.Endpoint) && k != i && (!o.Reachable || cluster.HasURL([]string{o.Endpoint}, p.Endpoint)) {
				closeAll([]*probe{o})
				probes[k] = o.elsewhere(ctx, access, p.Endpoint, clusterID, opts)
			}
		}
		probes = append(probes, p.asBalancer(clusterID))
	}
	return probes
}

// missedBalancers returns the endpoints that were taken for those of members, until another member answered there. The requests
// that look for a load balancer can all reach one member by chance.
func missedBalancers(probes []*probe, list *clientv3.MemberListResponse, opts cluster.Options) (endpoints []string) {
	if list == nil || opts.Only || opts.SharedEndpoints != nil {
		return nil
	}
	for _, p := range probes {
		otherAnswered := p.shared || (p.Reads != nil && p.Reads.Elsewhere)
		if p.Listed && otherAnswered && owners(list.Members, p.Endpoint) != 1 {
			endpoints = append(endpoints, p.Endpoint)
		}
	}
	return endpoints
}

// reachesCutOff reports whether one of several requests through a load balancer reaches a member without a leader.
func (p *probe) reachesCutOff(ctx context.Context, opts cluster.Options) bool {
	ctx, cancel := context.WithTimeout(ctx, opts.RequestTimeout()/BalancerTries) // a member that hangs must not delay the check for long
	defer cancel()
	var found atomic.Bool
	var asking sync.WaitGroup
	for range BalancerTries {
		asking.Go(func() {
			if status, err := p.client.Status(ctx, p.Endpoint); err == nil && status.Leader == 0 {
				found.Store(true)
			}
		})
	}
	asking.Wait()
	return found.Load()
}

// elsewhere returns the result of asking a member at its URLs, except that of a load balancer.
func (p *probe) elsewhere(ctx context.Context, access Access, balancer string, clusterID uint64, opts cluster.Options) *probe {
	member := &probe{
		Name: p.Name, ID: p.ID, IDHex: p.IDHex, PeerURLs: p.PeerURLs, ClientURLs: p.ClientURLs, Listed: true, Learner: p.Learner, UniqueLabel: p.UniqueLabel,
	}
	if p.home != nil && p.home.Error != "" && !cluster.HasURL(p.ClientURLs, balancer) {
		member.adopt(p.home)
		return member
	}
	member.askEverywhere(ctx, access, clusterID, []string{cluster.WithoutScheme(balancer)}, opts)
	if member.Endpoint == "" {
		member.Endpoint, member.Error, member.Cause = balancer, "it advertises only the load balancer", cluster.CauseBalanced
	}
	return member
}

// asBalancer returns a probe with the connection of p that accepts the answers of every member.
func (p *probe) asBalancer(clusterID uint64) *probe {
	who, client := identity{cluster: clusterID}, p.client
	if own, ok := client.(*identifiedClient); ok {
		client = &identifiedClient{own.Client, own.url, who}
	}
	return &probe{Endpoint: p.Endpoint, Balancer: true, Reachable: true, Status: p.Status, who: who, client: client}
}

// markBalancers keeps the answer of a known load balancer from counting as that of a member, in a check without a member list. f can be nil.
func markBalancers(f *cluster.Facts, probes []*probe) []*probe {
	probes = slices.Clone(probes)
	for i, p := range probes {
		if p.Reachable && f.HasBalancerAt(p.Endpoint) {
			probes[i] = p.asBalancer(p.who.cluster)
		}
	}
	return probes
}
