package examine

import (
	"context"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// readYetToJoin returns the nodes that a restore on this node awaits. A restore that is unfinished has its own next step.
func (e *evidence) readYetToJoin(ctx context.Context) []peerports.Peer {
	if e.known.State != thisnode.Answers || !e.known.HasQuorum || !e.Node.Operable() || e.Job.Name != "" {
		return nil
	}
	return e.files().YetToJoin(ctx, etcd.Roster{Cluster: e.members.Cluster.ID, Members: e.listed()}, e.Now())
}

func nodesYetToJoin(e *evidence) []problem.Problem {
	if len(e.yetToJoin) == 0 {
		return nil
	}
	nodes := peerports.PlaceOf(e.yetToJoin...)
	join := hint.Step{Where: nodes, Why: "join this cluster", Command: e.Node.RejoinThroughThisNode()}
	return []problem.Problem{problem.New(problem.Warning, problem.YetToJoin, "this node has restored the cluster; yet to join: "+nodes.String(), "").WithSteps(join)}
}
