package node

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// previewGuard applies the guard for the plan. While another node rejoins, the cluster cannot spare this one, but it
// can when that node is done. So the plan only warns then, and the guard under the lock decides.
func (j *joining) previewGuard(ctx context.Context, members []Peer) error {
	busy := j.checkTurn(ctx, members)
	refusal := j.guard(ctx)
	if refusal == nil {
		return nil
	}
	if busy == nil { // the other node may have begun just now
		busy = j.checkTurn(ctx, members)
	}
	if !errors.Is(busy, maintain.ErrLocked) && !errors.Is(busy, errOtherLearner) {
		return refusal
	}
	j.plan.isGuardDeferred = true
	j.plan.warn("%v; the rejoin waits for that, and only then checks whether the cluster can spare this member", busy)
	return nil
}

// checkTurn returns an error while another node joins, or other maintenance runs.
func (j *joining) checkTurn(ctx context.Context, members []Peer) error {
	if err := j.noOtherLearner(members); err != nil {
		return err
	}
	return j.lock.checkFree(ctx)
}

// awaitTurn waits for the maintenance lock, and then checks the cluster anew, because the plan may be minutes old.
//
// It never waits with the lock: the learner of another node may belong to a killed rejoin, whose next run needs it.
func (j *joining) awaitTurn(ctx context.Context) error {
	if j.isPromoted {
		return nil
	}
	j.lock.releaseKilled(ctx)
	return j.await(ctx, func(once context.Context) error {
		now, err := listMembers(once, j.voters)
		if err != nil {
			return err
		}
		if err := j.noOtherLearner(now.Members); err != nil {
			return err
		}
		if err := j.lock.hold(once); err != nil {
			return err
		}
		if err := j.checkUnderLock(ctx); err != nil { // it has timeouts of its own
			j.lock.release(ctx)
			return err
		}
		return nil
	})
}

func (j *joining) checkUnderLock(ctx context.Context) error {
	answered, err := j.findCluster(ctx)
	if err != nil {
		return err
	}
	voters, err := j.findVoters(ctx, answered)
	if err != nil {
		return err
	}
	if err := j.refuseChangedCluster(voters.Cluster); err != nil {
		return err
	}
	if err := j.noOtherLearner(voters.Members); err != nil {
		return err
	}
	j.plan.Next = j.afterRejoin(voters.Members)
	if !j.job.IsDone(distro.RemoveMember) {
		j.job.OldMemberID = j.oldMember(voters, j.files().Identity(ctx))
	}
	return j.guard(ctx)
}

// stopMember repeats the guard directly before the stop. The API server can take half a minute to end.
func (j *joining) stopMember(ctx context.Context) error {
	err := j.await(ctx, func(once context.Context) error {
		if err := j.lock.hold(once); err != nil {
			return err
		}
		return j.guard(ctx)
	})
	if err != nil {
		return err
	}
	return j.stopEtcd(ctx)
}

// guard returns an error unless the other voters can remove the old member, and add a new one.
func (j *joining) guard(ctx context.Context) error {
	if j.job.IsDone(distro.RemoveMember) {
		return nil
	}
	connection := j.Client
	connection.FailFast = true
	access := ask.Access{
		Dial: func(ctx context.Context, endpoint string) (ask.Client, error) {
			return etcd.Dial(ctx, connection.At(endpoint))
		},
		LogsIn: connection.Auth.User != "",
	}
	facts, err := ask.Gather(ctx, access, j.voters.Endpoints, cluster.Options{Reads: 1, Timeout: j.Timeout})
	if err != nil {
		return err
	}
	return j.guardReplacement(facts)
}

// guardReplacement applies the guards of package maintain to the stop of the old member, and to the addition of the new one.
func (j *joining) guardReplacement(facts cluster.Facts) error {
	old := j.job.OldMemberID
	without := facts
	without.Members = slices.DeleteFunc(slices.Clone(facts.Members), func(m cluster.Member) bool { return m.Listed && m.ID == old })
	if len(without.Members) < len(facts.Members) {
		change, err := maintain.GuardStop(facts, old)
		switch {
		case err == nil:
		case !hidesVoters(without):
			return j.refuseLostQuorum(change.After)
		case j.Force:
			j.plan.warn("the quorum without this node was not checked, because this node cannot see enough voters")
		default:
			return hint.With(refuse("this node cannot see enough voters to check whether they have quorum without it: %s", change.After),
				"name the client URLs of the other members with --endpoints; if they certainly run, add --force")
		}
	}
	_, err := maintain.GuardAdd(without, true)
	if j.Force && errors.Is(err, maintain.ErrRefused) {
		j.plan.warn("--force overrides this check: %v", err)
		return nil
	}
	return err
}

// hidesVoters reports whether some voters are not seen alive, and a load balancer or a tunnel may hide each of them.
func hidesVoters(facts cluster.Facts) (hides bool) {
	for _, m := range facts.Listed() {
		if m.Learner || m.Life().Alive {
			continue
		}
		if !cluster.MayLive(facts, m) {
			return false
		}
		hides = true
	}
	return hides
}

func (j *joining) refuseLostQuorum(after cluster.Voting) error {
	err := refuse("the other members have no quorum without this node: %s", after)
	if after.Voters == 2 && after.Alive == 1 {
		return hint.With(err, "the cluster has only two, so remove this member while both run:%s", hint.Command("etcdkit", "member", "remove", output.ID(j.job.OldMemberID)))
	}
	return hint.With(err, "this node is %s; first start or repair the nodes that are down:%s", j.MemberName, hint.Command("etcdkit", "health"))
}
