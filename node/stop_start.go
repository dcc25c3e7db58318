package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// PlanStop plans to stop the node. With abandon, it also gives up an unfinished job.
func (m *Machine) PlanStop(ctx context.Context, abandon bool) (*Plan, error) {
	job, outdated, err := m.openJob(ctx)
	if err != nil {
		return nil, err
	}
	if abandon && outdated != nil { // the operator wants to see the way back
		job = outdated
		outdated = nil
	}
	p := &Plan{Job: &Job{root: m.Root, Procedure: Stop, closes: outdated}, Steps: m.stopSteps()}
	if err := p.require(ctx, m.canStop); err != nil {
		return nil, err
	}
	p.Next = hint.Steps{{Why: "on this node, to start it again", Command: startCommand}}
	var onward hint.Steps
	if m.Operable() {
		onward = m.lookBeforeStop(ctx, p)
	}
	switch {
	case job == nil && onward != nil:
		p.Next, p.Undo = onward, startCommand
	case job == nil:
	case abandon:
		giveUp := func(context.Context) error { return m.close(job) }
		p.Steps = append(p.Steps, Step{distro.Abandon, "give up the unfinished " + string(job.Procedure), giveUp})
		p.Job.OldData, p.Job.OldSettings = job.OldData, job.OldSettings
		if job.Procedure == Rebuild && !job.IsDone(distro.PlaceData) {
			p.Next = hint.Steps{{Why: "on this machine, start over", Command: "etcdkit node rebuild SOURCE"}}
		}
		if job.IsDone(distro.RemoveMember) {
			p.Next = hint.Steps{{Why: "this node's old member is gone, and a learner may be left; on this node, join again", Command: distro.RejoinCommand}}
		}
	default:
		job.onlyWaits = false // this command ends that wait
		p.Next = job.alternatives()
	}
	return p, nil
}

// lookBeforeStop notes if the stop ends the quorum. It returns how a restore goes on from here, or nil for a single node.
// For a node whose member was removed, it sets the next step itself.
func (m *Machine) lookBeforeStop(ctx context.Context, p *Plan) hint.Steps {
	own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
	cluster, peers := own.Cluster, m.others(own.Members)
	if own.Err != nil {
		cluster, peers = m.files().Identity(ctx).Cluster, m.files().Peers(ctx)
	}
	answered := m.ports().Ask(ctx, peers...).Answered()
	running := answered.Of(cluster)
	if v := votingAtPeerPorts(own.Members, running); own.Err == nil && !v.Serves() {
		p.note("without this node, the cluster has no quorum and serves no requests: %d of %s would run", v.Alive, output.Count(v.Voters, "voter"))
	}
	listsThisNode := func(seen peerports.Observation) bool { return seen.Lists(m.PeerURLs) }
	restore := hint.Step{If: distro.IsRestoring, Where: hint.On(hint.AnyNode), Why: "restore it", Command: "etcdkit node restore SOURCE"}
	switch {
	case len(peers) == 0:
		return nil
	case len(running) > 0 && !slices.ContainsFunc(running, listsThisNode):
		p.Next = hint.Steps{{If: distro.NodeIsLeaving, Why: "remove its jobs, or they go on alerting", Command: "etcdkit job remove NAME"}}.
			Or(hint.Step{Why: "see why the other nodes do not list its member", Command: checkHealth().Command})
		return nil
	case len(running) == 0 && len(answered) > 0:
		return hint.Steps{joinInstead(answered)}
	case len(answered) > 1:
		return hint.Steps{{If: distro.IsRestoring, Why: "stop all but one of " + namesOf(answered.Peers()), Command: stopCommand}}
	case len(answered) == 1:
		restore.Where = answered.Place()
	}
	return hint.Steps{restore}
}

// PlanStart plans to start the node with the data that it has.
func (m *Machine) PlanStart(ctx context.Context) (*Plan, error) {
	p, err := m.planStart(ctx, Start)
	if err != nil {
		return nil, err
	}
	if err := p.require(ctx, m.sharesKeys(m.servingMembers)); err != nil {
		return nil, err
	}
	return p, nil
}

// planStart plans a start, or the second half of a restart.
func (m *Machine) planStart(ctx context.Context, procedure Procedure) (*Plan, error) {
	job, outdated, err := m.openJob(ctx)
	if err != nil {
		return nil, err
	}
	if err := job.refuseOtherCommand(); err != nil && !job.onlyWaits {
		return nil, err
	}
	p := &Plan{Job: &Job{root: m.Root, Procedure: procedure, closes: outdated}, Next: hint.Steps{checkHealth()}}
	if !m.Operable() { // it has only an API server
		if err := p.require(ctx, m.kubeletRuns); err != nil {
			return nil, err
		}
		p.Steps = m.apiServerSteps(p)
		return p, nil
	}
	own := m.files().Identity(ctx)
	p.Next = m.afterStart(ctx, cmp.Or(job, outdated), own)
	err = p.require(ctx,
		m.refuseForcedCluster,
		m.hasUsableCertificates,
		m.kubeletRuns,
	)
	if err != nil {
		return nil, err
	}
	mayStop := m.mayTakeBackStart(ctx) // before the peers are asked
	known := m.files().KnownPeers(ctx, m.files().Peers(ctx))
	if err := m.refuseSecondCluster(ctx, p, known, own); err != nil {
		return nil, err
	}
	startEtcd := func(ctx context.Context) error {
		if err := m.close(job); err != nil { // what it has resolved is outdated when the cluster runs again
			return err
		}
		if err := m.startEtcd(ctx, own.Cluster); err != nil {
			return err
		}
		if err := m.lookAfterStart(ctx, p, known, mayStop); err != nil {
			return err
		}
		return m.awaitPossibleQuorum(ctx, p)
	}
	p.Steps = slices.Concat([]Step{{distro.StartEtcd, "start etcd", startEtcd}}, m.outdatedControllerSteps(p), m.apiServerSteps(p))
	return p, nil
}

// forcesStart reports whether --force overrides the guards of a start. That of a restart does not, because advice
// prints it for the sake of the quorum.
func (m *Machine) forcesStart(p *Plan) bool { return m.Force && p.Job.Procedure != Restart }

// startAnyway says how to override a guard of the start.
func startAnyway(p *Plan) string {
	if p.Job.Procedure == Restart {
		return `"node stop", and then "node start --force", starts etcd anyway`
	}
	return "--force starts etcd anyway"
}

// mayTakeBackStart returns whether "node start" may stop its etcd again, given the members that it has by then.
//
// An etcd that runs already stays: the other cluster came later, so the command that started it finds this one. The
// members that the data lists do not protect it, because they may be starting at this moment, and then all find the
// other cluster. A member that has joined since does.
func (m *Machine) mayTakeBackStart(ctx context.Context) func(members []Peer) bool {
	wasRunning := m.ask(ctx, Peer{PeerURLs: m.PeerURLs}).Err == nil
	before := m.files().Peers(ctx)
	return func(members []Peer) bool {
		hasGrown := slices.ContainsFunc(m.others(members), func(p Peer) bool {
			return !slices.ContainsFunc(before, func(old Peer) bool { return old.ID == p.ID })
		})
		return !wasRunning && !hasGrown
	}
}

// awaitPossibleQuorum does not wait on the first nodes of a cluster that starts, because the operator starts the others
// next. It counts them anew while it waits, because one may stop meanwhile.
func (m *Machine) awaitPossibleQuorum(ctx context.Context, p *Plan) error {
	return m.awaitEtcd(ctx, func(context.Context) error { // a silent peer would use up the time of the attempt
		if missing := m.missingForQuorum(ctx); len(missing) > 0 {
			p.Next = hint.Steps{{If: distro.NodeIsOnlyStopped, Where: placeOf(missing), Why: "start etcd, because the cluster has no quorum yet", Command: m.Advice.Start}, checkHealth()}
			p.lacksQuorum = true
			return nil
		}
		attempt, cancel := context.WithTimeout(ctx, m.Timeout)
		defer cancel()
		return m.checkQuorum(attempt)
	})
}

// missingForQuorum returns the members that do not run in the cluster of this node, or nil if enough others do.
func (m *Machine) missingForQuorum(ctx context.Context) []Peer {
	own := m.ask(ctx, Peer{PeerURLs: m.PeerURLs}) // the database may take voters for learners: see completeMembers in package ondisk
	if own.Err != nil {
		return nil // the wait for its answer says why
	}
	if i := slices.IndexFunc(own.Members, func(p Peer) bool { return p.Name == m.MemberName }); i >= 0 && m.own(own.Members).ID == 0 {
		own.Members[i].PeerURLs = m.PeerURLs // the member list still has the old address of this node
	}
	others := m.others(own.Members)
	answered := m.ports().Ask(ctx, others...).Of(own.Cluster)
	if votingAtPeerPorts(own.Members, append(answered, own)).Serves() {
		return nil
	}
	return slices.DeleteFunc(others, func(p Peer) bool { return p.IsAmong(answered.Peers()) })
}
