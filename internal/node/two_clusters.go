package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// otherClusters returns the answers for a cluster other than own that count against a command, and warns of those that do not.
//
// --force overrides only a former peer. It has other uses, so it is often typed for another reason, and a member
// of the node's present cluster or of its source can be stopped or removed instead.
func (m *Machine) otherClusters(p *Plan, k knownPeers, answered []answer, own uint64) (others []answer) {
	for _, a := range answered {
		switch {
		case a.clusterID == own:
		case !m.recognizes(k, a):
			p.warn("cluster %s answers at the address of %s, but has nothing in common with this node: the address may have been reused", output.ID(a.clusterID), a.Name)
		case m.Force && k.isFormer(a.Peer):
			p.warn("the former peer %s answers for cluster %s, so there will be two clusters", a.Name, output.ID(a.clusterID))
		default:
			others = append(others, a)
		}
	}
	return others
}

// warnOfSilence says what a peer without an answer does not prove.
func (m *Machine) warnOfSilence(p *Plan, silent []Peer) {
	if len(silent) > 0 {
		p.warn("no etcd answers on %s, which does not prove a stop: one that has crashed may start again, unless %q has stopped it", namesOf(silent), m.Advice.Stop)
	}
}

// refuseSecondCluster returns an error unless the member would start in the cluster of its peers.
func (m *Machine) refuseSecondCluster(ctx context.Context, p *Plan, k knownPeers, own identity) error {
	if !m.hasWAL() && !m.Force {
		return hint.With(refuse("%s has no WAL, so etcd could start a new, empty cluster", m.DataDir),
			"if the cluster runs, then %s\notherwise, restore it; --force starts etcd anyway", m.ToReplace("this node"))
	}
	answered, failed := m.askAll(ctx, k.all())
	if owner, isCopy := m.ownerOf(own, peersOf(m.storedMembers(ctx)), answered); isCopy && !m.Force {
		return hint.WithSteps(refuse("%s has the data of the member at %s, and both would vote as that member", m.DataDir, owner.host()),
			hint.Step{Where: hint.On(hint.ThisNode), Why: "print the way back into the cluster", Command: "etcdkit health"})
	}
	return errors.Join(context.Cause(ctx), m.guardStart(p, k, own, answered, failed))
}

// guardStart decides from the answers of the peers whether this node may start with the data that it has.
func (m *Machine) guardStart(p *Plan, k knownPeers, own identity, answered, failed []answer) error {
	var silent []Peer
	for _, a := range failed {
		switch {
		case k.isFormer(a.Peer): // it does not have the data of this node
			silent = append(silent, a.Peer)
		case !errors.Is(a.err, syscall.ECONNREFUSED):
			p.warn("the cluster of %s was not checked: %v", a.Name, a.err)
		}
	}
	m.warnOfSilence(p, silent)
	if own.clusterID == 0 {
		p.warn("the cluster of this node was not checked, because its WAL cannot be read")
		return nil
	}
	if others := m.otherClusters(p, k, answered, own.clusterID); others != nil {
		err := refuse("%s, but the data of this node belongs to %s", describeClusters(others), output.ID(own.clusterID))
		return hint.WithSteps(err, m.chooseCluster(p.Job, others)...)
	}
	if peer, isUnknown := own.unknownTo(answered); isUnknown && !m.Force {
		return hint.With(refuse("%s", describeUnknown(peer)), "%s\n--force starts etcd anyway", m.adviseOnRemoval())
	}
	return nil
}

// unknownTo returns a peer that answers for the cluster of a member, but does not list the member.
func (own identity) unknownTo(answered []answer) (Peer, bool) {
	for _, a := range answered {
		knowsThisMember := slices.ContainsFunc(a.members, func(member Peer) bool { return member.ID == own.memberID })
		if a.clusterID == own.clusterID && !knowsThisMember {
			return a.Peer, true
		}
	}
	return Peer{}, false
}

func describeUnknown(to Peer) string {
	return fmt.Sprintf("%s does not know this member: it was removed, or %[1]s has started a cluster of its own", to.Name)
}

func (m *Machine) adviseOnRemoval() hint.Steps {
	return hint.Prose("if it was removed, then " + m.ToReplace("this node").String())
}

func describeClusters(answers []answer) string {
	var all []string
	for _, a := range answers {
		all = append(all, fmt.Sprintf("%s answers for cluster %s", a.Name, output.ID(a.clusterID)))
	}
	return strings.Join(all, ", ")
}

func joinInstead(others []answer) hint.Step {
	isRight := hint.Condition("the cluster of " + namesOf(peersIn(others)) + " has the right data, as after a restore there")
	return hint.Step{If: isRight, Where: hint.On(hint.ThisNode), Why: "join it", Command: distro.RejoinCommand}
}

// chooseCluster returns the ways from two clusters to one.
func (m *Machine) chooseCluster(job *Job, others []answer) hint.Steps {
	here, there := hint.On(hint.ThisNode), placeOf(peersIn(others))
	join := hint.Steps{joinInstead(others)}
	if job.Procedure != Start {
		join = hint.Steps{
			{Where: here, Why: "give up the " + string(job.Procedure), Command: AbandonCommand},
			{Why: "and join that cluster", Command: distro.RejoinCommand},
		}.If(hint.Condition("the cluster of " + there.String() + " runs and has the right data"))
	}
	return join.Or(hint.Step{Where: there, Why: "stop the node", Command: m.Advice.Stop}, hint.Step{Where: here, Why: "run the same command again"})
}

// askAgain asks the peers after the start. One that listens without an answer is starting or busy, and gets more
// time: if two nodes gave up on each other, both would keep their clusters.
func (m *Machine) askAgain(ctx context.Context, p *Plan, k knownPeers) (answered []answer) {
	const attempts = 3
	pending := k.all()
	var late []answer
	for range attempts {
		more, failed := m.askAll(ctx, pending)
		answered = append(answered, more...)
		late = slices.DeleteFunc(failed, func(a answer) bool {
			return !errors.Is(a.err, context.DeadlineExceeded) || m.peerPort(ctx, a.Peer) != listening
		})
		pending = peersIn(late)
	}
	for _, a := range late {
		p.warn("the cluster of %s was not checked: %v", a.Name, a.err)
	}
	return answered
}

// lookAfterStart returns an error if a peer answers for another cluster than the etcd of this node, which answers by now.
//
// Two commands cannot see each other before their etcd runs. Each asks again afterwards, so at least the later one
// finds the other, and stops its etcd; both may. mayStop decides from the members of this node's cluster whether
// this command may do that.
func (m *Machine) lookAfterStart(ctx context.Context, p *Plan, k knownPeers, mayStop func(members []Peer) bool) error {
	answered := m.askAgain(ctx, p, k)
	var own answer // read last, because a node may join meanwhile
	err := m.await(ctx, func(ctx context.Context) error {
		own = m.ask(ctx, Peer{PeerURLs: m.PeerURLs})
		return withLogs(m.Etcd, own.err)
	})
	if err != nil {
		return err
	}
	others := m.otherClusters(p, k, answered, own.clusterID)
	if others == nil {
		return nil
	}
	evidence := fmt.Sprintf("%s, but the etcd of this node for %s", describeClusters(others), output.ID(own.clusterID))
	if !mayStop(own.members) {
		return hint.With(refuse("there are two clusters: %s; it keeps running, because others may depend on it", evidence),
			"on each node of the wrong cluster, stop etcd:\n%s\nif that is the cluster of %s, then run the same command again", hint.Indent+m.Advice.Stop, namesOf(peersIn(others)))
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
	if m.APIServer.Manager != distro.Unmanaged && !m.isHeld(m.APIServer) {
		if err := m.stopAPIServer(ctx); err != nil {
			return err
		}
	}
	return m.stopEtcd(ctx)
}

// isHeld reports whether a service is kept from starting, also after a reboot.
func (m *Machine) isHeld(s distro.Service) bool {
	switch s.Manager {
	case distro.Kubelet:
		return !m.has(s.Manifest())
	case distro.Systemd:
		return m.has(s.StopFile())
	}
	return false
}
