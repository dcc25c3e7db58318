package verdict

import "github.com/etcdkit/etcdkit/health/problem"

// behindBalancerNext is the next step if a member behind a load balancer fails.
const behindBalancerNext = "check on each host that etcd runs and reaches the other members; to find the failed ones, pass the address of each member with --endpoints"

// balancerNext is the next step if this host reaches the members only through a load balancer.
const balancerNext = "pass the address of each member with --endpoints, or run this command on a host that can reach the members directly"

// balancers reports the endpoints that lead to several members.
func (j *judge) balancers() {
	for _, m := range j.facts.Members {
		if m.Balancer && m.Reachable {
			j.find(problem.Warning, "", problem.LoadBalancer, balancerNext, "%s is a load balancer: several members answer there, so none can be checked through it", m.Endpoint)
		}
	}
}
