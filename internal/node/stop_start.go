package node

import (
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// PlanStop plans to stop the node. With abandon, it also gives up an unfinished job.
func (m *Machine) PlanStop(ctx context.Context, abandon bool) (*Plan, error) {
	job, err := unfinished()
	if err != nil {
		return nil, err
	}
	p := &Plan{Job: &Job{Procedure: Stop}, Steps: m.stopSteps()}
	if err := p.require(ctx, m.canStop); err != nil {
		return nil, err
	}
	p.Next = distro.Steps{{Why: "on this node, to start it again", Command: "etcdkit node start"}}
	if m.Operable() {
		m.warnOfLostQuorum(ctx, p)
		p.Next = distro.Steps{
			{Why: "for a restore, stop all nodes but one, and run there", Command: "etcdkit node restore SOURCE"},
			{Why: "then on this node", Command: distro.RejoinCommand},
			{Why: "without a restore, start this node again", Command: "etcdkit node start"},
		}
	}
	switch {
	case job == nil:
	case abandon:
		giveUp := func(context.Context) error { return errors.Join(job.finish(), m.removeStaged(job)) }
		p.Steps = append(p.Steps, Step{distro.Abandon, "give up the unfinished " + string(job.Procedure), giveUp})
		p.Job.OldData, p.Job.OldSettings = job.OldData, job.OldSettings
		if job.Procedure == Rebuild && !job.IsDone(distro.PlaceData) {
			p.Next = distro.Steps{{Why: "on this machine, begin anew", Command: "etcdkit node rebuild SOURCE"}}
		}
		if job.IsDone(distro.RemoveMember) {
			p.Next = distro.Steps{{Why: "this node's old member is gone, and a learner may be left; on this node, join anew", Command: distro.RejoinCommand}}
		}
	default:
		p.Next = job.ways()
	}
	return p, nil
}

func (m *Machine) warnOfLostQuorum(ctx context.Context, p *Plan) {
	own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
	if own.err != nil {
		return
	}
	answered, _ := m.askAll(ctx, m.others(own.members))
	answered = slices.DeleteFunc(answered, func(a answer) bool { return a.clusterID != own.clusterID })
	if voters, running := votes(own.members, answered); running <= voters/2 {
		p.warn("without this node, the cluster has no quorum and serves no requests: %d of %s would run", running, output.Count(voters, "voter"))
	}
}

// PlanStart plans to start the node with the data that it has.
func (m *Machine) PlanStart(ctx context.Context) (*Plan, error) {
	job, err := unfinished()
	if err != nil {
		return nil, err
	}
	if err := job.refuseOtherCommand(); err != nil {
		return nil, err
	}
	p := &Plan{Job: &Job{Procedure: Start}, Next: distro.Steps{checkHealth()}}
	if !m.Operable() { // it has only an API server
		p.Steps = m.apiServerSteps(p)
		return p, nil
	}
	own := m.identity(ctx)
	err = p.require(ctx,
		m.refuseForcedCluster,
	)
	if err != nil {
		return nil, err
	}
	if err := m.refuseSecondCluster(ctx, p, own); err != nil {
		return nil, err
	}
	startEtcd := func(ctx context.Context) error {
		if job != nil { // what it has resolved is outdated when the cluster runs again
			if err := errors.Join(job.finish(), m.removeStaged(job)); err != nil {
				return err
			}
		}
		if err := m.startEtcd(ctx, own.clusterID); err != nil {
			return err
		}
		return m.awaitPossibleQuorum(ctx, p)
	}
	p.Steps = slices.Concat([]Step{{distro.StartEtcd, "start etcd", startEtcd}}, m.apiServerSteps(p))
	return p, nil
}

// awaitPossibleQuorum does not wait on the first nodes of a cluster that starts, because the operator starts the others next.
func (m *Machine) awaitPossibleQuorum(ctx context.Context, p *Plan) error {
	members := peersOf(m.storedMembers(ctx))
	answered, failed := m.askAll(ctx, m.others(members))
	if voters, running := votes(members, answered); running+1 > voters/2 {
		return m.awaitQuorum(ctx)
	}
	p.Next = distro.Steps{{Why: "the cluster has no quorum yet; on " + namesOf(peersIn(failed)) + ", start etcd", Command: m.Advice.Start}, checkHealth()}
	p.lacksQuorum = true
	return nil
}

// refuseSecondCluster returns an error unless the member would start in the cluster of its peers.
func (m *Machine) refuseSecondCluster(ctx context.Context, p *Plan, own identity) error {
	rejoin := m.ToReplace("this node")
	if !m.hasWAL() && !m.Force {
		return hint.With(refuse("%s has no WAL, so etcd could start a new, empty cluster", m.DataDir),
			"if the cluster runs, then %s\notherwise, restore it; --force starts etcd anyway", rejoin)
	}
	answered, failed := m.askAll(ctx, m.peers(ctx))
	for _, a := range failed {
		if !errors.Is(a.err, syscall.ECONNREFUSED) {
			p.warn("the cluster of %s was not checked: %v", a.Name, a.err)
		}
	}
	if own.clusterID == 0 {
		p.warn("the cluster of this node was not checked, because its WAL cannot be read")
		return nil
	}
	for _, a := range answered {
		if a.clusterID != own.clusterID {
			return hint.With(refuse("%s answers for cluster %s, but the data of this node belongs to %s", a.Name, output.ID(a.clusterID), output.ID(own.clusterID)),
				"if %[1]s has the right data, as after a restore, then %[2]s\notherwise, on %[1]s:\n%[3]s", a.Name, rejoin, hint.Indent+m.Advice.Stop)
		}
		if !m.Force && !slices.ContainsFunc(a.members, func(member Peer) bool { return member.ID == own.memberID }) {
			return hint.With(refuse("%s does not know this member: it was removed, or %[1]s has started a cluster of its own", a.Name),
				"if it was removed, then %s\n--force starts etcd anyway", rejoin)
		}
	}
	return nil
}
