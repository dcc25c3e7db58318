package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the rows for the members of one cluster that do not serve.

// lacksAVoter reports two voters, as after a removal. A learner is about to change that. Four may as well have one too many.
func (f fault) lacksAVoter() bool {
	voters := len(f.members().voters())
	return f.HasQuorum && len(f.absent) == 0 && voters == len(f.Listed) && voters == 2
}

// isOther reports whether the cluster has quorum without a member on another node that is in one of these states. The
// diagnosis of this node knows more about its own member.
func (f fault) isOther(states ...peerports.State) bool {
	return f.HasQuorum && len(f.absent.elsewhere().in(states...)) == 1
}

// isTooFew reports whether the cluster has no quorum because too few of its voters run, and at least one does.
func (f fault) isTooFew() bool {
	voters := f.members().voters()
	return !f.HasQuorum && f.neededForQuorum() > 0 && len(voters.in(peerports.Runs)) > 0 && len(voters.in(peerports.Unclear)) == 0
}

// isDamagedWithoutQuorum reports that this node can join nothing, while another voter runs with its data.
func (f fault) isDamagedWithoutQuorum() bool {
	return f.Own.Rescue != nil && f.isTooFew() && !f.isConfused() && withData(f.running()) != nil
}

// mayBeCutOff reports whether enough other voters for a quorum may work, of which some accept a connection and stay
// silent. That is how they look to a node that is cut off from them, as when large packets are lost.
func (f fault) mayBeCutOff() bool {
	silent := f.absent.voters().elsewhere().in(peerports.Hangs, peerports.Off)
	return len(silent.in(peerports.Hangs)) > 0 && peerports.IsMajority(len(silent), len(f.members().voters()))
}

func (f fault) visitHanging() hint.Alternatives {
	why := "find out whether etcd hangs, or works and is only cut off from " + f.members().in(peerports.Runs).place().String() + ", as by a wrong MTU"
	return hint.Only(hint.Step{Where: f.absent.elsewhere().in(peerports.Hangs).place(), Why: why, Command: healthCommand})
}

func (f fault) addVoter() hint.Alternatives {
	add := f.Node.ToAddMachine()
	if !f.Node.Operable() || f.Node.Advice.Join == nil { // then a former member joins like a new node
		return hint.Only(add...)
	}
	rejoin := hint.Step{Why: "add a voter; on a node that was a member before, run", Command: distro.RejoinCommand}
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.NodeHasSettings, Steps: hint.Steps{rejoin}},
		Other: hint.Alternative{If: distro.NodeIsNew, Steps: add},
	}
}

func (f fault) startOrRemove() hint.Alternatives {
	m := f.absent[0]
	visit := f.toStart(f.absent.place(), "find out why it does not start")
	remove := hint.Step{Why: "remove it", Command: hint.ShellLine("etcdkit", "member", "remove", m.id)}
	usual := hint.Steps{visit}
	if m.isLearner {
		usual = append(usual, hint.Step{Why: "when it runs, give it a vote", Command: hint.ShellLine("etcdkit", "member", "promote", m.id, "--wait")})
	}
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.MemberIsComing, Steps: usual},
		Other: hint.Alternative{If: distro.MemberIsNotComing, Steps: hint.Steps{remove}},
	}
}

// visitOrForget has a condition because a node that was reset cannot find that out: it no longer knows its cluster.
func (f fault) visitOrForget() hint.Alternatives {
	node := f.absent[0].node
	visit := f.toStart(f.absent.place(), "find out why etcd has stopped")
	if !f.Node.Operable() {
		return hint.Alternatives{
			Usual: hint.Alternative{If: distro.MemberCanStart, Steps: hint.Steps{visit}},
			Other: hint.Alternative{If: distro.MemberIsLost, Steps: f.forget()},
		}
	}
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.WasNotReset(node), Steps: hint.Steps{visit}},
		Other: hint.Alternative{If: distro.WasReset(node), Steps: f.forget()},
	}
}

func (f fault) turnOnOrForget() hint.Alternatives {
	turnOn := toReach("the machine of "+f.absent[0].node, *f.absent[0].listed)
	visit := hint.Step{Where: f.absent.place(), Why: "check that etcd runs", Command: healthCommand}
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.MachinesCanReturn, Steps: hint.Steps{turnOn, visit}},
		Other: hint.Alternative{If: distro.MachineIsGone, Steps: f.forget()},
	}
}

// toReach returns the step for machines that answer at no port. A firewall that drops the packets looks the same.
func toReach(machines string, example peerports.Peer) hint.Step {
	var ports []string
	for _, url := range slices.Concat(example.ClientURLs, example.PeerURLs) {
		address := etcd.HostPort(url)
		ports = append(ports, address[strings.LastIndex(address, ":")+1:])
	}
	why := "start or reconnect " + machines + ", or allow TCP " + peerports.OneLine(strings.Join(slices.Compact(ports), " and ")) + " in the firewall"
	return hint.Step{Why: why, Chore: distro.StartMachines}
}

// forget comes before a node is added, because "kubeadm join" waits until every member answers.
func (f fault) forget() hint.Steps {
	m := f.absent[0]
	isSurplus := !m.isLearner && len(f.members().voters())%2 == 0 // as when its replacement has joined already
	if !f.Node.Operable() && !isSurplus {
		return f.toReplace(*m.listed, f.Listed)
	}
	step := f.Node.ToForget(m.id, m.node)
	if remaining := len(f.members().voters()) - len(f.absent.voters()); remaining == 2 { // see lacksAVoter
		step.Why += "; health then says how to add a node"
	}
	return hint.Steps{step}
}

func (f fault) startHereOrRestore() hint.Alternatives { return f.orRestore(f.Own.Restart) }

func (f fault) startOthersOrRestore() hint.Alternatives {
	missing := f.absent.voters().elsewhere()
	off, up := missing.in(peerports.Off), missing.in(peerports.Stopped, peerports.Hangs)
	var steps hint.Steps
	if len(off) > 0 {
		steps = hint.Steps{toReach(off.place().String(), *off[0].listed)}
	}
	if len(up) > 0 {
		steps = append(steps, f.toStart(up.place(), "find out why etcd is down"))
	}
	if steps == nil && f.isDamagedWithoutQuorum() {
		return hint.Only(f.restore()...)
	}
	if steps == nil && f.needsData() {
		steps = hint.Steps{{Why: "bring the data of this node back, as by mounting its disk"}}
	}
	if steps == nil {
		steps = hint.Steps{{Why: "repair the etcd of this node, as described below"}}
	}
	steps[len(steps)-1].Why += fmt.Sprintf("; if %s can start, nothing is lost", output.Count(f.neededForQuorum(), "more voter"))
	return f.orRestore(steps)
}

// orRestore adds the way for a quorum that does not return, unless it would stop a member that may work, or has no data.
func (f fault) orRestore(start hint.Steps) hint.Alternatives {
	if f.mayBeCutOff() || f.hasNeverHadData() {
		return hint.Only(start...)
	}
	alternatives := hint.Alternatives{
		Usual: hint.Alternative{If: distro.EnoughCanStart, Steps: start},
		Other: hint.Alternative{If: distro.TooFewCanStart, Steps: f.restore()},
	}
	if f.toConfirmAsLost() != nil {
		alternatives.Other.If = distro.MachinesAreOff
	}
	return alternatives
}

// hasNeverHadData reports a first start without quorum: no member has published a client URL, and this one has no revision
// from a restore.
func (f fault) hasNeverHadData() bool {
	hasServed := func(m peerports.Peer) bool { return len(m.ClientURLs) > 0 }
	return f.stored().Revision() == 1 && !slices.ContainsFunc(f.Listed, hasServed) && f.NewerBackup == nil
}

// restore returns the steps that stop all nodes but one, and make a new cluster there.
//
// A restore raises the revision, so no later check could notice that a backup had more writes. That is why a newer backup
// replaces the data of the members here. Only this node is known to reach it.
func (f fault) restore() hint.Steps {
	newest := slices.MaxFunc(f.members().voters().in(peerports.Runs), func(a, b member) int { return cmp.Compare(a.applied, b.applied) })
	isTarget := func(m member) bool { return m == newest }
	source, before := []string{f.dataDir()}, hint.Steps(nil)
	restore := hint.Step{Where: hint.OnNodes(newest.node), Why: "make a new cluster from its data; writes that had not reached it are lost"}
	if b := f.NewerBackup; b != nil {
		isTarget = func(m member) bool { return m.isOwn }
		source, before = b.Arguments, b.Preparation
		restore.Where = hint.On(hint.ThisNode)
		restore.Why = "restore the backup of " + output.Time(b.Time) + ", which is NEWER than the members that answer; the writes since then are lost" + b.Refusal
	}
	restore.Command = f.restoreCommand(source, f.toConfirmAsLost())
	stop := "keep etcd stopped"
	if !f.Node.Operable() { // only "node restore" stops the etcd of its node
		isTarget = func(member) bool { return false }
		stop, restore.Why = "stop etcd, and keep it stopped", "print the steps that "+restore.Why
	}

	steps := hint.Steps{{Why: `the other disks may have newer writes; to use those, see "Quorum is lost" in`, Command: guideCommand}}
	if others := f.members().where(func(m member) bool { return !isTarget(m) && m.mayRunEtcd() }); len(others) > 0 {
		steps = append(steps, hint.Step{Where: others.place(), Why: stop, Command: f.Node.Advice.Stop})
	}
	return slices.Concat(steps, f.keepFormerStopped(f.Listed), before, hint.Steps{restore})
}

// toConfirmAsLost returns the nodes that the guard of a restore demands in --lost. A member that has answered the check is
// never among them, even if its peer port is closed.
func (f fault) toConfirmAsLost() peerports.Scan {
	_, unreachable, _ := f.Scan.Elsewhere().AgainstNewCluster(nil)
	return unreachable.Where(func(seen peerports.Observation) bool {
		return slices.Contains(f.absent.nodes(), peerports.OneLine(seen.Name))
	})
}

// mayRunEtcd reports whether a node is up, and has an etcd that runs or could start again with its data.
func (m member) mayRunEtcd() bool {
	hasNoData := m.hasNeverStarted && m.state == peerports.Stopped
	return m.state != peerports.Off && !hasNoData
}
