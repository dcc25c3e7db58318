package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Findings returns what a node command has left undone, for health. It needs no Lock, and changes nothing.
func (m *Machine) Findings(ctx context.Context, known diagnosis.Known) []health.Problem {
	warning := func(code problem.Code, evidence string, next hint.Steps) []health.Problem {
		return []health.Problem{health.NewProblem(health.Warning, code, evidence, "").WithSteps(next...)}
	}
	if m.Etcd.Manager == distro.Unmanaged && m.APIServer.Manager == distro.Unmanaged {
		return nil
	}
	const held = "the API server of this node is held stopped"
	isStopped := m.has(m.APIServer.StoppedManifest()) || m.has(m.APIServer.StopFile())
	apiServerIsHeld := isStopped && m.isHeld(m.APIServer)
	job, _, err := m.openJob(ctx)
	switch {
	case err != nil && !errors.Is(err, fs.ErrPermission):
		return []health.Problem{health.NewProblem(health.Warning, problem.UnfinishedJob, "the job of a node command is unreadable: "+err.Error(), hint.Of(err))}
	case job != nil:
		evidence := fmt.Sprintf("the %s is unfinished", job)
		if apiServerIsHeld {
			evidence += ", and " + held
		}
		found := warning(problem.UnfinishedJob, evidence, job.ways().If(distro.NoCommandRuns))
		if job.Procedure == Restore && known.State == diagnosis.Answers && !known.HasQuorum {
			found[0].Severity = health.Critical // the other nodes were stopped for it, so it must come before the advice to start them
		}
		return found
	case apiServerIsHeld && !m.isHeld(m.Etcd): // a stopped etcd is a problem of its own, with the same next step
		return warning(problem.APIServerHeld, held, hint.Steps{{Where: hint.On(hint.ThisNode), Why: "start it", Command: startCommand}})
	case known.State == diagnosis.Answers:
		return m.learnerFinding(ctx)
	}
	return nil
}

// learnerFinding reports a learner that no command is going to promote, as after a rejoin that was given up. Its client
// port does not tell: a learner refuses to list the members there.
func (m *Machine) learnerFinding(ctx context.Context) []health.Problem {
	if !m.Operable() {
		return nil
	}
	own := m.own(m.ask(ctx, Peer{PeerURLs: m.PeerURLs}).Members)
	if !own.Learner {
		return nil
	}
	promote := hint.Steps{{
		Why:     "unless it is still joining, or is meant to stay a learner, promote it on another node that runs",
		Command: hint.ShellLine("etcdkit", "member", "promote", output.ID(own.ID)),
	}}
	const evidence = "the member of this node is a learner, so it takes no writes"
	return []health.Problem{health.NewProblem(health.Info, problem.OwnLearner, evidence, promote.String())}
}
