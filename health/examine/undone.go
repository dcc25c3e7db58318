package examine

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// leftUndone returns what a node command has not finished.
func leftUndone(e *evidence) []problem.Problem {
	const held = "the API server of this node is held stopped"
	switch n := e.known.Node; {
	case n.Etcd.Manager == distro.Unmanaged && n.APIServer.Manager == distro.Unmanaged:
	case e.Job.Err != nil:
		return []problem.Problem{problem.New(problem.Warning, problem.UnfinishedJob, "the job of a node command is unreadable: "+e.Job.Err.Error(), hint.Of(e.Job.Err))}
	case e.Job.Name != "":
		found := problem.New(problem.Warning, problem.UnfinishedJob, "the "+e.Job.Name+" is unfinished", "")
		if e.isAPIServerHeld {
			found.Evidence += ", and " + held
		}
		if e.Job.IsRestore && e.known.State == thisnode.Answers && !e.known.HasQuorum {
			found.Severity = problem.Critical // the other nodes were stopped for it, so it must come before the advice to start them
		}
		return []problem.Problem{found.WithSteps(e.Job.Alternatives.If(distro.NoCommandRuns)...)}
	case e.isAPIServerHeld && (e.known.State == thisnode.Answers || n.Etcd.Manager == distro.Unmanaged): // an etcd that is down comes first
		start := hint.Step{Where: hint.On(hint.ThisNode), Why: "start it", Command: "etcdkit node start"}
		return []problem.Problem{problem.New(problem.Warning, problem.APIServerHeld, held, "").WithSteps(start)}
	case n.Operable():
		return ownLearner(e)
	}
	return nil
}

// ownLearner reports a learner that no command is going to promote, as after a rejoin that was given up. Its client port
// does not tell: a learner refuses to list the members there.
func ownLearner(e *evidence) []problem.Problem {
	for _, seen := range e.ownPeerPort {
		if i := slices.IndexFunc(seen.Members, func(m peerports.Peer) bool { return m.Learner && m.IsAt(e.Node.PeerURLs) }); i >= 0 {
			next := "unless it is still joining, or is meant to stay a learner, promote it on another node that runs:" +
				hint.Command("etcdkit", "member", "promote", output.ID(seen.Members[i].ID))
			return []problem.Problem{problem.New(problem.Info, problem.OwnLearner, "the member of this node is a learner, so it takes no writes", next)}
		}
	}
	return nil
}
