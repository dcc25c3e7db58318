// Package node carries out the procedures of package distro on this machine: it stops and starts etcd
// and the API server, restores a cluster, and joins one.
//
// Each procedure has a function that checks its guards and returns a Plan, which Machine.Run runs. A Job
// records what was decided and which steps are done. A process can die between a step and its record, so
// every step can be repeated.
package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// ErrRefused is the error of every guard.
var ErrRefused = errors.New("refused")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Machine is the node on which this process runs.
type Machine struct {
	distro.Node
	// Client has the credentials for the members. Its endpoints are those that the operator has named, if any.
	Client   etcd.Config
	Timeout  time.Duration // of one request
	Deadline time.Duration // of one wait
	Force    bool
	Now      func() time.Time

	// Starting is called before each step, with its index.
	Starting func(index int, step distro.Step)
	// Waiting is called with the reason while a step takes long.
	Waiting func(reason error)
}

// actions are the functions that carry out steps.
type actions = map[distro.Action]func(context.Context) error

// Plan is a procedure that has passed its guards.
type Plan struct {
	Job      *Job
	Steps    distro.Steps
	Warnings []string     // what to know before the first step
	Next     distro.Steps // what to do after the last one

	do actions
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// newPlan returns a plan with the actions that all procedures share.
func (m *Machine) newPlan(job *Job, steps distro.Steps) *Plan {
	p := &Plan{Job: job, Steps: steps}
	p.do = actions{
		distro.StopAPIServer: m.stopAPIServer,
		distro.StopEtcd:      m.stopEtcd,
		distro.SetAside:      func(context.Context) error { return m.setAside(job) },
		distro.StartAPIServer: func(ctx context.Context) error {
			alarm := m.alarm(ctx)
			if alarm == "" {
				return m.startAPIServer(ctx)
			}
			why := "the API server may not become ready while the alarm " + alarm + " blocks writes; on this node, follow the advice of"
			p.Next = slices.Insert(p.Next, 0, distro.Step{Why: why, Command: checkHealth().Command})
			return start(ctx, m.APIServer)
		},
	}
	return p
}

// Run carries out the steps that are not done. The caller holds the Lock since before it made the plan.
func (m *Machine) Run(ctx context.Context, p *Plan) error {
	if err := p.Job.save(); err != nil {
		return err
	}
	for i, step := range p.Steps {
		if p.Job.IsDone(step.Action) {
			continue
		}
		m.Starting(i, step)
		err := context.Cause(ctx)
		if err == nil {
			err = p.do[step.Action](ctx)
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

const (
	pollInterval = 200 * time.Millisecond
	// longWait is longer than the 30 s that the kubelet gives a pod to stop.
	longWait = 40 * time.Second
)

// await repeats try until it returns nil or ErrRefused. Any other error says what is still missing.
func (m *Machine) await(ctx context.Context, try func(context.Context) error) error {
	began := time.Now()
	for told := began; ; {
		once, cancel := context.WithTimeout(ctx, m.Timeout)
		err := try(once)
		cancel()
		switch {
		case ctx.Err() != nil: // a cancelled connection is no evidence of a stop
			return context.Cause(ctx)
		case err == nil || errors.Is(err, ErrRefused):
			return err
		case time.Since(began) > m.Deadline:
			return fmt.Errorf("not done within %s: %w", output.Duration(m.Deadline), err)
		case time.Since(told) > longWait:
			told = time.Now()
			m.Waiting(err)
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// refuseForcedCluster refuses to start an etcd that would leave its cluster.
func (m *Machine) refuseForcedCluster() error {
	if !m.ForcesNewCluster {
		return nil
	}
	return hint.With(refuse("etcd has the setting force-new-cluster, with which each start makes a cluster of its own"),
		"remove it from the manifest or the unit, and run the command again")
}

// owns reports whether one of the peer URLs is that of this node.
func (m *Machine) owns(peerURLs []string) bool { return sharesAddress(m.PeerURLs, peerURLs) }

func sharesAddress(a, b []string) bool {
	return slices.ContainsFunc(a, func(one string) bool {
		return slices.ContainsFunc(b, func(other string) bool { return etcd.HostPort(one) == etcd.HostPort(other) })
	})
}

// checkHealth is the last step of each recovery.
func checkHealth() distro.Step {
	return distro.Step{Why: "on any node, check the cluster", Command: "etcdkit health"}
}
