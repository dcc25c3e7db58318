package examine

import (
	"context"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
)

// readForUpgrade reads the WAL of this node's member, and notes whose flags and WAL cannot be seen from here.
func (e *evidence) readForUpgrade(ctx context.Context) {
	const onEachNode = "run this check on each node, as root and without --endpoints"
	for _, m := range e.members.Listed() {
		if m.Label() != e.own || e.known.Node.EtcdFlags == nil {
			e.gap(m.Label(), problem.GroupUpgrade, "etcd's flags cannot be seen from here: "+onEachNode)
		}
	}
	for _, m := range e.members.Listed() {
		if !thisnode.MayHaveOldRequests(m, e.UpgradeTo) {
			continue
		}
		why := onEachNode
		if m.ID == e.known.Member.ID {
			var err error
			e.wal, err = thisnode.JudgeWAL(ctx, e.known.Node, m.ID)
			if err == nil {
				continue
			}
			why = err.Error()
		}
		e.gap(m.Label(), problem.GroupUpgrade, "the WAL was not checked for requests of etcd 3.5, on which 3.7.0 to 3.7.3 crash: "+why)
	}
}

// upgradeObstacles returns what the new version would refuse on this node.
func upgradeObstacles(e *evidence) []problem.Problem {
	if e.UpgradeTo == "" {
		return nil
	}
	return e.ofOwnMember(append(thisnode.JudgeUpgrade(e.known.Node, e.UpgradeTo), e.wal...))
}
