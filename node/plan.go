package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Step is one change to the machine or to its cluster.
type Step struct {
	Action distro.Action // the name under which a job records the step
	Why    string
	do     func(context.Context) error
}

// Plan is a procedure that has passed its guards.
type Plan struct {
	Job      *Job
	Steps    []Step
	Warnings []string   // what is unusual, or could not be checked
	Notes    []string   // what to know before the first step, also if all is as it should be
	Next     hint.Steps // what to do after the last one
	// Undo is the command that takes back a stop, if Next has a step that goes on from it.
	Undo string
	// EndsQuorum means that the cluster serves no requests while this node restarts.
	EndsQuorum bool

	faults *thisnode.StartFaults // see Machine.startFaults
	// apiServers are the hosts that have an API server of the cluster to restore, but no member.
	apiServers []string
	// lacksQuorum means that etcd has started, but needs further nodes. The API server cannot become ready until they run.
	lacksQuorum bool
	// isGuardDeferred means that the guard of the quorum refuses now, and decides again under the lock. --force could override it.
	isGuardDeferred bool
	// release, if set, gives back what the steps have taken. It is called after the last one, also after an error.
	release func(context.Context)

	// MayContinue means that only the operator knows whether the new cluster continues the backups of its source.
	MayContinue bool
	foreign     []Peer // the members of a foreign source whose place the new cluster takes
	isCopy      bool   // the source is foreign, and its cluster may go on running

	// KubernetesWorks means that the API server was ready for a user, and has read Secrets.
	KubernetesWorks bool
	restarting      []distro.Service // the controllers that this run has ended
}

// warn adds a warning, once. A step can call it, too.
func (p *Plan) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Warnings, text) {
		p.Warnings = append(p.Warnings, text)
	}
}

// note adds a note, once.
func (p *Plan) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}

// NextStep returns the step of Next with which the procedure goes on, and the other steps that no later command prints.
// If Next has alternatives, it returns all of them as next.
func (p *Plan) NextStep() (next, besides hint.Steps) {
	i := slices.IndexFunc(p.Next, func(s hint.Step) bool { return s.Where.Scope != "" })
	if i < 0 || slices.ContainsFunc(p.Next, func(s hint.Step) bool { return s.Or }) {
		return p.Next, nil
	}
	isPrintedLater := func(s hint.Step) bool {
		isLast := s.Command == checkHealth().Command && s.Where.Scope == hint.AnyNode
		return isLast || s.If == distro.NodeStartedEmpty || s.If == distro.NodeWasReset // a rejoin refuses such a node, with the way
	}
	return p.Next[i : i+1], slices.DeleteFunc(slices.Concat(p.Next[:i], p.Next[i+1:]), isPrintedLater)
}

// A precondition looks at the machine or the source before the first step, also in a dry run. It changes
// nothing. It returns a refusal, or adds a warning to the plan if it cannot tell.
type precondition func(context.Context, *Plan) error

// require returns the error of the first precondition that does not hold.
func (p *Plan) require(ctx context.Context, preconditions ...precondition) error {
	for _, check := range preconditions {
		if err := check(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// stepFor returns a step, or none if the node does not have the service.
func stepFor(s distro.Service, step Step) []Step {
	if s.Manager == distro.Unmanaged {
		return nil
	}
	return []Step{step}
}

// stopSteps stop the node. The API server comes first: without etcd it stops slowly, and while it runs
// without etcd, the kubelet starts pods late.
func (m *Machine) stopSteps() []Step {
	return slices.Concat(m.stopAPIServerSteps(), stepFor(m.Etcd, Step{distro.StopEtcd, "stop etcd", m.stopEtcd}))
}

func (m *Machine) stopAPIServerSteps() []Step {
	return stepFor(m.APIServer, Step{distro.StopAPIServer, "stop the API server", m.stopAPIServer})
}

// Run carries out the steps that are not done. The caller holds the Lock since before it made the plan.
func (m *Machine) Run(ctx context.Context, p *Plan) error {
	return p.Job.adviseResuming(m.runSteps(ctx, p))
}

func (m *Machine) runSteps(ctx context.Context, p *Plan) error {
	if p.release != nil {
		defer p.release(ctx)
	}
	if err := m.close(p.Job.closes); err != nil {
		return err
	}
	if err := p.Job.save(); err != nil {
		return err
	}
	for i, step := range p.Steps {
		if p.Job.IsDone(step.Action) {
			continue
		}
		m.Starting(i, step)
		err := context.Cause(ctx)
		told := len(p.Warnings)
		if err == nil {
			err = step.do(ctx)
		}
		for _, warning := range p.Warnings[told:] {
			m.tell(warning)
		}
		if err != nil && step.Action == distro.AwaitLearner && len(p.Job.Done) == 0 {
			err = errors.Join(err, p.Job.forget())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", step.Why, err)
		}
		p.Job.Done = append(p.Job.Done, step.Action)
		if err := p.Job.save(); err != nil {
			return err
		}
	}
	return p.Job.finish()
}
