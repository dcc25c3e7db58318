package verdict

import (
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
)

// onItsNode is why a member that advertises only loopback is left out, and what to do about it.
const onItsNode = "advertises only loopback, so run this command on its node too"

// loopbackOnly judges a member that can only be asked on its own node.
func (j *judge) loopbackOnly(m cluster.Member) {
	switch {
	case m.Link == nil:
		j.find(problem.Warning, m.Label(), problem.OnlyOnItsNode, "run this command on its node, or make the metrics of the local member readable with --metrics-urls", "not seen: %s", m.Error)
	case !m.Life().Seen:
		j.find(problem.Warning, m.Label(), problem.NoAnswer, "check on its node that etcd runs, and that it reaches the other members (peer URLs)", "%s", m.Life().Evidence)
	default:
		j.gap(m.Label(), problem.GroupSpace, onItsNode)
	}
	for _, kind := range j.opts.Require {
		if kind != problem.GroupHash && kind != problem.GroupMembers { // these are about the whole cluster
			j.gap(m.Label(), kind, onItsNode)
		}
	}
}
