package node

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// RestartOptions adapt a restart to a procedure that changes the settings of the node.
type RestartOptions struct {
	// Change, if set, runs between the stop and the start, under the lock. It must be repeatable. The manifest of a
	// stopped pod is at its StoppedManifest.
	Change Step
	// OnlyAPIServer leaves etcd running.
	OnlyAPIServer bool
	// NeedsQuorum refuses a cluster without quorum, instead of going on without the lock.
	NeedsQuorum bool
}

// restarting is a restart in progress.
type restarting struct {
	*Machine
	RestartOptions
	plan *Plan
	lock *maintenanceLock
	// planned is what the operator has confirmed.
	planned quorum
}

// PlanRestart plans to stop the node and to start it again. The node may be stopped already, as after an interruption.
func (m *Machine) PlanRestart(ctx context.Context, opts RestartOptions) (*Plan, error) {
	p, err := m.planStart(ctx, Restart)
	if err != nil {
		return nil, err
	}
	r := &restarting{Machine: m, RestartOptions: opts, plan: p, lock: m.maintenanceLock(p, "node restart")}
	p.release = r.lock.release
	if err := p.require(ctx, m.canStop, r.keepsDatabase, r.checkCluster, r.canStartAPIServer, r.keepsSharingKeys); err != nil {
		return nil, err
	}
	turn := Step{distro.TakeLock, "take the maintenance lock", r.awaitTurn}
	if r.planned.serving == nil {
		turn.Why += ", if the cluster serves by then"
	}
	steps := append([]Step{turn}, m.stopAPIServerSteps()...)
	if r.stopsEtcd() {
		steps = append(steps, Step{distro.StopEtcd, "stop etcd", r.stopMember})
	} else {
		p.Steps = m.apiServerSteps(p)
	}
	if opts.Change.do != nil {
		steps = append(steps, opts.Change)
	}
	p.Steps = slices.Concat(steps, p.Steps)
	return p, nil
}

func (r *restarting) stopsEtcd() bool { return r.Operable() && !r.OnlyAPIServer }

// keepsDatabase refuses to stop an etcd that works only because it has opened its database before that was removed.
func (r *restarting) keepsDatabase(ctx context.Context, p *Plan) error {
	if err := r.startFaults(ctx, p).Database; err != nil && r.stopsEtcd() {
		return hint.WithSteps(refuse("%v, so etcd could not start again", err), hint.Step{Where: hint.On(hint.ThisNode), Why: "print the repair", Command: checkHealth().Command})
	}
	return nil
}

// checkCluster applies the guard for the plan. While another node restarts, the cluster cannot spare this one, but it
// can when that node is done. So the plan only warns then, and the guard under the lock decides.
func (r *restarting) checkCluster(ctx context.Context, p *Plan) error {
	r.planned = r.lookAtQuorum(ctx)
	if r.planned.serving == nil {
		if r.NeedsQuorum {
			return hint.WithSteps(refuse("the cluster has no quorum, or does not serve this node"), checkHealth())
		}
		p.note("no member serves this node, so the restart cannot take the maintenance lock")
		return errors.Join(context.Cause(ctx), r.guard(r.planned))
	}
	r.lock.through = r.Client.At(r.planned.serving...)
	busy := r.lock.checkFree(ctx)
	if err := r.allowDenial(busy); errors.Is(err, ErrRefused) {
		return err
	}
	refusal := r.guard(r.planned)
	if refusal == nil || !errors.Is(busy, maintain.ErrLocked) {
		return refusal
	}
	p.isGuardDeferred = true
	p.warn("%v; the restart waits for that, and only then checks whether the cluster can spare this member", busy)
	return nil
}

// allowDenial turns the error of a user who may not take the lock into a warning: a repair must not need a password,
// and the guard needs none. A wrong password is a refusal.
func (r *restarting) allowDenial(err error) error {
	switch {
	case etcd.Is(err, rpctypes.ErrAuthFailed):
		return hint.With(refuse("cannot take the maintenance lock: %v", err), "correct --user or its password")
	case isDenied(err):
		r.plan.warn("etcd denies the maintenance lock, so start no restart or other maintenance elsewhere until this one is done; for the lock, add --user with a user who has the role root")
		return nil
	}
	return err
}

// guard refuses to end a quorum, unless the cluster is too small to survive any restart.
func (r *restarting) guard(q quorum) error {
	if !r.stopsEtcd() || !q.needsOwn {
		return nil
	}
	voters := output.Count(q.without.Voters, "voter")
	if q.without.Voters > 2 && !r.Force {
		return hint.WithSteps(refuse("the cluster would lose its quorum: without this node, only %d of %s would serve", q.without.Alive, voters),
			hint.Steps{{Where: placeOf(q.down), Why: "first bring etcd back", Command: checkHealth().Command}}.Or(
				hint.Step{If: "the cluster may stop serving for a moment", Where: hint.On(hint.ThisNode), Why: "restart anyway", Command: distro.ForcedRestartCommand})...)
	}
	r.plan.EndsQuorum = true
	r.plan.note("while etcd restarts, the cluster has no quorum and serves no requests: %d of %s would run", q.without.Alive, voters)
	return nil
}

// canStartAPIServer refuses to stop an API server that only works because it has read an earlier encryption configuration.
func (r *restarting) canStartAPIServer(ctx context.Context, p *Plan) error {
	if r.APIServer.Manager == distro.Unmanaged || r.ping(ctx, r.APIAddress) != listening {
		return nil
	}
	if err := r.startFaults(ctx, p).Encryption; err != nil {
		if r.Force {
			p.warn("the API server may not start again: %v", err)
			return nil
		}
		return hint.With(refuse("the API server would not start again: %v", err),
			thisnode.ToRepairEncryption+", and run the command again\n--force restarts anyway")
	}
	if r.planned.serving == nil || r.Change.do != nil { // a change can give it other keys
		return nil
	}
	return r.canReadSecretsAt(ctx, p, r.lock.through)
}

// keepsSharingKeys leaves the comparison to a change, which can give the API server other keys.
func (r *restarting) keepsSharingKeys(ctx context.Context, p *Plan) error {
	if r.Change.do != nil {
		return nil
	}
	return r.sharesKeys(func(context.Context) []string { return r.planned.serving })(ctx, p)
}

// awaitTurn waits for the maintenance lock, and then checks the quorum anew, because the plan may be minutes old.
func (r *restarting) awaitTurn(ctx context.Context) error {
	if r.planned.serving != nil {
		r.lock.releaseKilled(ctx)
	}
	return r.await(ctx, func(context.Context) error { // each look has timeouts of its own
		now := r.lookAtQuorum(ctx)
		switch {
		case now.serving == nil && r.planned.serving == nil:
			return r.guard(now)
		case now.serving == nil: // the holder of the lock may be restarting
			return hint.With(errors.New("the cluster has lost its quorum"), "if it does not return, find the cause:%s", hint.Command("etcdkit", "health"))
		}
		r.lock.through = r.Client.At(now.serving...)
		once, cancel := context.WithTimeout(ctx, r.Timeout)
		defer cancel()
		if err := r.allowDenial(r.lock.hold(once)); err != nil {
			return err
		}
		return r.guard(r.lookAtQuorum(ctx))
	})
}

// stopMember repeats the guard directly before the stop. The API server can take half a minute to end.
func (r *restarting) stopMember(ctx context.Context) error {
	if r.APIServer.Manager != distro.Unmanaged && !r.Force {
		if err := cmp.Or(r.guard(r.lookAtQuorum(ctx)), context.Cause(ctx)); err != nil {
			return err
		}
	}
	return r.stopEtcd(ctx)
}
