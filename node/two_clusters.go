package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// otherClusters returns the answers for a cluster other than own that count against a command, and warns of those that do not.
//
// --force overrides only a former peer. It has other uses, so it is often typed for another reason, and a member
// of the node's present cluster or of its source can be stopped or removed instead.
func (m *Machine) otherClusters(p *Plan, answered peerports.Scan, own uint64) (others peerports.Scan) {
	for _, a := range answered {
		switch {
		case a.Cluster == own:
		case a.IsUnrelated:
			p.warn("cluster %s answers at the address of %s, but has nothing in common with this node: the address may have been reused", output.ID(a.Cluster), a.Name)
		case m.forcesStart(p) && a.Tie == peerports.Former:
			p.warn("the former peer %s answers for cluster %s, so there will be two clusters", a.Name, output.ID(a.Cluster))
		default:
			others = append(others, a)
		}
	}
	return others
}

// noteSilence says what the plan relies on. From here, an etcd that has crashed and will start again looks like a stopped one.
func (m *Machine) noteSilence(p *Plan, silent []Peer) {
	if len(silent) > 0 {
		p.note("etcd must stay stopped on %s, as after %q", namesOf(silent), m.Advice.Stop)
	}
}

// refuseSecondCluster returns an error unless the member would start in the cluster of its peers.
func (m *Machine) refuseSecondCluster(ctx context.Context, p *Plan, k peerports.Known, own peerports.Data) error {
	if err := m.startFaults(ctx, p).WAL; err != nil && !m.forcesStart(p) {
		return hint.With(refuse("%v, so etcd could start a new, empty cluster", err),
			"if the cluster runs, then %s\notherwise, restore it; %s", m.ToReplace("this node"), startAnyway(p))
	}
	own.Members = ondisk.PeersOf(m.files().Members(ctx))
	scan := m.ports().AskKnown(ctx, k)
	return errors.Join(context.Cause(ctx), m.guardStart(p, own, scan))
}

// guardStart decides from the answers of the peers whether this node may start with the data that it has.
func (m *Machine) guardStart(p *Plan, own peerports.Data, scan peerports.Scan) error {
	var silent []Peer
	for _, a := range scan.Failed() {
		switch {
		case a.Tie == peerports.Former: // it does not have the data of this node
			silent = append(silent, a.Peer)
		case a.State != peerports.Stopped:
			p.warn("the cluster of %s was not checked: %v", a.Name, a.Err)
		}
	}
	if len(silent) > len(own.Members) { // fewer are no majority of the cluster that a restore has left, and may be long retired
		m.noteSilence(p, silent)
	}
	if own.Cluster == 0 {
		p.warn("the cluster of this node was not checked, because its WAL cannot be read")
		return nil
	}
	holding := scan.Holding(m.Node, own)
	if holding.Owner != nil && !m.forcesStart(p) {
		return hint.WithSteps(refuse("%s has the data of the member at %s, and both would vote as that member", m.DataDir, holding.Owner.Host()),
			hint.Step{Where: hint.On(hint.ThisNode), Why: "print the way back into the cluster", Command: "etcdkit health"})
	}
	if others := m.otherClusters(p, holding.Foreign, own.Cluster); others != nil {
		err := refuse("%s, but the data of this node belongs to %s", others.Describe(), output.ID(own.Cluster))
		return hint.WithSteps(err, m.chooseCluster(p.Job, others)...)
	}
	if holding.Unknowing != nil && !m.forcesStart(p) {
		return hint.With(refuse("%s", holding.DescribeUnknowing()), "%s\n%s", m.adviseOnRemoval(), startAnyway(p))
	}
	return nil
}

func (m *Machine) adviseOnRemoval() hint.Steps {
	return hint.Prose("if it was removed, then " + m.ToReplace("this node").String())
}

func joinInstead(others peerports.Scan) hint.Step {
	isRight := hint.Condition("the cluster of " + namesOf(others.Peers()) + " has the right data, as after a restore there")
	return hint.Step{If: isRight, Where: hint.On(hint.ThisNode), Why: "join it", Command: distro.RejoinCommand}
}

// chooseCluster returns the ways from two clusters to one.
func (m *Machine) chooseCluster(job *Job, others peerports.Scan) hint.Steps {
	here, there := hint.On(hint.ThisNode), others.Place()
	join := hint.Steps{joinInstead(others)}
	if job.Procedure != Start && job.Procedure != Restart {
		join = hint.Steps{
			{Where: here, Why: "give up the " + string(job.Procedure), Command: AbandonCommand},
			{Why: "and join that cluster", Command: distro.RejoinCommand},
		}.If(hint.Condition("the cluster of " + there.String() + " runs and has the right data"))
	}
	return join.Or(hint.Step{Where: there, Why: "stop the node", Command: m.Advice.Stop}, hint.Step{Where: here, Why: "run the same command again"})
}

// askAgain asks the peers after the start. One that listens without an answer is starting or busy, and gets more
// time: if two nodes gave up on each other, both would keep their clusters.
func (m *Machine) askAgain(ctx context.Context, p *Plan, k peerports.Known) (answered peerports.Scan) {
	const attempts = 3
	for range attempts {
		scan := m.ports().AskKnown(ctx, k)
		answered = append(answered, scan.Answered()...)
		k.Peers = slices.DeleteFunc(scan, func(a answer) bool { return a.State != peerports.Hangs })
	}
	for _, a := range k.Peers {
		p.warn("the cluster of %s was not checked: %v", a.Name, a.Err)
	}
	return answered
}

// lookAfterStart returns an error if a peer answers for another cluster than the etcd of this node, which answers by now.
//
// Two commands cannot see each other before their etcd runs. Each asks again afterwards, so at least the later one
// finds the other, and stops its etcd; both may. mayStop decides from the members of this node's cluster whether
// this command may do that.
func (m *Machine) lookAfterStart(ctx context.Context, p *Plan, k peerports.Known, mayStop func(members []Peer) bool) error {
	answered := m.askAgain(ctx, p, k)
	var own answer // read last, because a node may join meanwhile
	err := m.await(ctx, func(ctx context.Context) error {
		own = m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
		return withLogs(m.Etcd, own.Err)
	})
	if err != nil {
		return err
	}
	others := m.otherClusters(p, answered, own.Cluster)
	if others == nil {
		return nil
	}
	evidence := fmt.Sprintf("%s, but the etcd of this node for %s", others.Describe(), output.ID(own.Cluster))
	if !mayStop(own.Members) {
		return hint.With(refuse("there are two clusters: %s; it keeps running, because others may depend on it", evidence),
			"on each node of the wrong cluster, stop etcd:\n%s\nif that is the cluster of %s, then run the same command again", hint.Indent+m.Advice.Stop, namesOf(others.Peers()))
	}
	if err := m.stopAgain(ctx); err != nil {
		return hint.Replace(fmt.Errorf("there are two clusters: %s; stop etcd again: %w", evidence, err), "on this node, stop etcd:\n%s", hint.Indent+m.Advice.Stop)
	}
	err = refuse("there would be two clusters: %s; so this etcd was stopped again", evidence)
	return hint.WithSteps(deadEnd{err}, m.chooseCluster(p.Job, others)...)
}

// isAlone reports whether no other node has joined this one, or is joining it.
func (m *Machine) isAlone(members []Peer) bool { return len(m.others(members)) == 0 }

// stopAgain takes back a start, also across a reboot. A signal does not end it, because it would leave two clusters.
func (m *Machine) stopAgain(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	if m.APIServer.Manager != distro.Unmanaged && !m.files().IsHeld(m.APIServer) {
		if err := m.stopAPIServer(ctx); err != nil {
			return err
		}
	}
	return m.stopEtcd(ctx)
}
