package health

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/health/problem"
)

// behindBalancerNext is the next step if a member behind a load balancer fails.
const behindBalancerNext = "check on each host that etcd runs and reaches the other members; to find the failed ones, pass the address of each member with --endpoints"

// balancerNext is the next step if this host reaches the members only through a load balancer.
const balancerNext = "pass the address of each member with --endpoints, or run this command on a host that can reach the members directly"

// BalancerTries is the most connections over which one request is sent to an endpoint that may be a load balancer.
const BalancerTries = 5

// askPastLearner replaces the answer of a learner, which lacks the member list, if a new connection to the same endpoint reaches a voter.
func (p *probe) askPastLearner(ctx context.Context, doors Doors, opts Options) {
	for try := 1; try < BalancerTries && p.listRefused; try++ {
		other := &probe{Member: Member{Endpoint: p.Endpoint}}
		other.ask(ctx, doors, opts)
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
func separateBalancers(ctx context.Context, doors Doors, probes []*probe, list *clientv3.MemberListResponse, opts Options) []*probe {
	// Few members make it likely that the same one answers by chance. More requests are only worth it if no member has a URL of its own.
	const tries = 12
	suspected := opts.Previous.hadBalancer() || slices.ContainsFunc(probes, func(p *probe) bool {
		return p.Listed && (p.shared || (!p.Reachable && len(p.ClientURLs) > 0))
	})
	if opts.Only || !suspected {
		return probes
	}
	hasOneOwner := func(p *probe) bool { return owners(list.Members, p.Endpoint) == 1 }
	anyAtOwnURL := slices.ContainsFunc(probes, func(p *probe) bool { return p.Reachable && HasURL(p.ClientURLs, p.Endpoint) && hasOneOwner(p) })
	isBalanced := func(p *probe) bool {
		return p.shared || opts.Previous.hasBalancerAt(p.Endpoint) || (!anyAtOwnURL && p.isShared(ctx, opts, tries))
	}
	cluster := list.Header.GetClusterId()
	for i := range len(probes) {
		p := probes[i]
		if !p.Listed || p.Status == nil || hasOneOwner(p) || !isBalanced(p) {
			continue
		}
		probes[i] = p.elsewhere(ctx, doors, p.Endpoint, cluster, opts)
		if probes[i].Reachable {
			continue
		}
		for k, o := range probes {
			if o.Listed && HasURL(o.ClientURLs, p.Endpoint) && k != i && (!o.Reachable || HasURL([]string{o.Endpoint}, p.Endpoint)) {
				closeAll([]*probe{o})
				probes[k] = o.elsewhere(ctx, doors, p.Endpoint, cluster, opts)
			}
		}
		probes = append(probes, p.asBalancer(cluster))
	}
	return probes
}

// missedBalancers returns the endpoints that were taken for those of members, until another member answered there. The requests
// that look for a load balancer can all reach one member by chance.
func missedBalancers(probes []*probe, list *clientv3.MemberListResponse, opts Options) (endpoints []string) {
	if list == nil || opts.Only || opts.shared != nil {
		return nil
	}
	for _, p := range probes {
		otherAnswered := p.shared || (p.Reads != nil && p.Reads.elsewhere)
		if p.Listed && otherAnswered && owners(list.Members, p.Endpoint) != 1 {
			endpoints = append(endpoints, p.Endpoint)
		}
	}
	return endpoints
}

// reachesCutOff reports whether one of several requests through a load balancer reaches a member without a leader.
func (p *probe) reachesCutOff(ctx context.Context, opts Options) bool {
	ctx, cancel := context.WithTimeout(ctx, opts.timeout()/BalancerTries) // a member that hangs must not delay the check for long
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
func (p *probe) elsewhere(ctx context.Context, doors Doors, balancer string, cluster uint64, opts Options) *probe {
	member := &probe{Member: Member{
		Name: p.Name, ID: p.ID, IDHex: p.IDHex, PeerURLs: p.PeerURLs, ClientURLs: p.ClientURLs, Listed: true, Learner: p.Learner, label: p.label,
	}}
	if p.home != nil && p.home.Error != "" && !HasURL(p.ClientURLs, balancer) {
		member.adopt(p.home)
		return member
	}
	member.askEverywhere(ctx, doors, cluster, []string{WithoutScheme(balancer)}, opts)
	if member.Endpoint == "" {
		member.Endpoint, member.Error, member.cause = balancer, "it advertises only the load balancer", causeBalanced
	}
	return member
}

// asBalancer returns a probe with the connection of p that accepts the answers of every member.
func (p *probe) asBalancer(cluster uint64) *probe {
	who, client := identity{cluster: cluster}, p.client
	if own, ok := client.(*identifiedClient); ok {
		client = &identifiedClient{own.Client, own.url, who}
	}
	return &probe{Member: Member{Endpoint: p.Endpoint, Balancer: true, Reachable: true, Status: p.Status}, who: who, client: client}
}

// markBalancers keeps the answer of a known load balancer from counting as that of a member, in a check without a member list. f can be nil.
func (f *Facts) markBalancers(probes []*probe) []*probe {
	probes = slices.Clone(probes)
	for i, p := range probes {
		if p.Reachable && f.hasBalancerAt(p.Endpoint) {
			probes[i] = p.asBalancer(p.who.cluster)
		}
	}
	return probes
}

// hadBalancer reports whether an earlier check has found a load balancer. f can be nil.
func (f *Facts) hadBalancer() bool { return f != nil && f.first != nil && len(f.first.balancers) > 0 }

// hasBalancerAt reports whether an endpoint was a load balancer. f can be nil.
func (f *Facts) hasBalancerAt(endpoint string) bool {
	return f.hadBalancer() && HasURL(f.first.balancers, endpoint)
}

// HasBalancer reports whether a member may answer through a load balancer although it is not seen.
func (f Facts) HasBalancer() bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool { return m.Balancer && m.Reachable })
}

// Serves reports whether a client can read at the endpoint: it is that of a voter that is alive, or of a load balancer.
func (m Member) Serves() bool {
	return (m.Reachable && !m.Learner && m.Life().Alive) || (m.Balancer && m.Reads.served())
}

// balancers reports the endpoints that lead to several members.
func (j *judge) balancers() {
	for _, m := range j.facts.Members {
		if m.Balancer && m.Reachable {
			j.find(Warning, "", problem.LoadBalancer, balancerNext, "%s is a load balancer: several members answer there, so none can be checked through it", m.Endpoint)
		}
	}
}
