package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file decides what to do about members that do not serve, on a node where the node commands work. It has a row
// for each absence: one table while the others have quorum, and one without.
//
// Another node sees only the ports of such a member. What the member's node has, such as data, a manifest or nothing, is
// therefore a condition for the operator, or a question for health on that node.

// An absence is what this node can see of a listed member that does not serve.
type absence int

const (
	isPresent       absence = iota
	hasNeverStarted         // it was added, and has not published its name
	isStopped               // its machine answers, and nothing listens
	isUnreachable           // its machine does not answer
	isUnclear               // it hangs, or its node runs another cluster; see endSplit
)

func (j *judge) absenceOf(m Member) absence {
	switch {
	case m.Reachable:
		return isPresent
	case m.second != nil:
		return isUnclear
	case len(m.ClientURLs) == 0 && m.Name == "":
		return hasNeverStarted
	case m.refused():
		return isStopped
	case m.cause == causeUnreachable && !j.facts.local.serves(m):
		return isUnreachable
	}
	return isUnclear
}

// nodeOf returns the name by which advice and --lost know the node of a member.
func nodeOf(m Member) string { return oneLine(cmp.Or(m.Name, etcd.HostOfFirst(m.PeerURLs), m.Label())) }

// stepsWithQuorum returns the steps for an absent member while the others have quorum, or nil if the table has none.
func (j *judge) stepsWithQuorum(m Member) hint.Steps {
	node, absent := j.facts.local.Node, j.voterOf(m)
	name := absent.node
	if !node.Operable() || j.mayLackQuorum() {
		return nil
	}
	there := hint.OnNodes(name)
	start := hint.Step{Where: there, Why: "start etcd", Command: node.Advice.Start}
	rejoin := distro.Rejoin(there).If(distro.MemberIsLost)
	switch absence := absent.absence; {
	case absence == isStopped && absent.isLocal:
		return hint.Steps{start}.Or(rejoin...)
	case absence == isStopped:
		look := hint.Steps{{If: distro.WasNotReset(name), Where: there, Why: "find out why etcd has stopped", Command: "etcdkit health"}, start}
		return look.Or(j.afterOtherRepairs(m, node.ToJoinAgain(m.IDHex, name)).If(distro.WasReset(name))...).Or(rejoin...)
	case absence == isUnreachable:
		look := hint.Steps{{If: distro.MachineIsUp, Where: there, Why: "check that no firewall blocks the port, and look for other causes", Command: "etcdkit health"}}
		return look.Or(j.afterOtherRepairs(m, node.ToReplaceMachine(m.IDHex, name)).If(distro.MachineIsGone)...).
			Or(hint.Step{Why: "start its machine", Chore: distro.StartMachines})
	case absence == hasNeverStarted:
		remove := hint.Steps{{If: distro.MemberIsNotComing, Why: "remove it", Command: hint.ShellLine("etcdkit", "member", "remove", m.IDHex)}}
		return remove.Or(hint.Step{Where: there, Why: "find out why it does not start", Command: "etcdkit health"})
	}
	return nil
}

// afterOtherRepairs interrupts the replacement of a member after its removal, if another one is absent too. A new member
// joins only a cluster whose members all answer.
func (j *judge) afterOtherRepairs(m Member, replace hint.Steps) hint.Steps {
	if !slices.ContainsFunc(j.facts.Listed(), func(other Member) bool { return other.ID != m.ID && !other.Reachable }) {
		return replace
	}
	removal := j.facts.local.Node.ToForget(m.IDHex, m.Name)
	return slices.Insert(replace, len(removal), hint.Step{Why: "before you go on, repair the other members that do not answer", Command: "etcdkit health"})
}

// A voter is what the table without quorum needs to know about a member.
type voter struct {
	node    string
	absence absence
	isLocal bool
	applied uint64 // 0 if unknown
}

func (v voter) isDown() bool { return v.absence == isStopped || v.absence == isUnreachable }

// voterOf judges a member by its name and its client URL, unless a copy has overwritten both. Then only its peer URL leads
// to its own node, and what answers at the client URL is the copy.
func (j *judge) voterOf(m Member) voter {
	v := voter{node: nodeOf(m), absence: j.absenceOf(m), isLocal: j.facts.local.serves(m)}
	answers := m.Reachable || m.Waiting
	if !m.inRoster().HasNameOfCopy(j.facts.roster()) || (answers && HasURL(m.ClientURLs, m.Endpoint)) {
		return v
	}
	v.node, v.isLocal = oneLine(etcd.HostOfFirst(m.PeerURLs)), SharesURL(m.PeerURLs, j.facts.local.PeerURLs)
	if !answers && m.second == nil {
		v.absence = absenceAtPeerPort(m)
	}
	return v
}

// absenceAtPeerPort takes a member for stopped unless its peer port shows otherwise.
func absenceAtPeerPort(m Member) absence {
	switch {
	case m.servesPeers():
		return isPresent
	case len(m.Peers) > 0 && m.Peers[0].unreachable:
		return isUnreachable
	}
	return isStopped
}

// listedVoters returns the voters of the member list, or nil if the table has no row for one of the members.
func (j *judge) listedVoters() (all []voter) {
	for _, m := range j.facts.Listed() {
		v := j.voterOf(m)
		switch {
		case m.Status != nil:
			v.applied = m.Status.Applied
		case m.Waiting:
			v.absence = isPresent
		case v.absence == isUnclear, m.Reachable:
			return nil
		}
		if m.Learner {
			return nil
		}
		all = append(all, v)
	}
	return all
}

// awaitedVoters is listedVoters for a member that serves no clients, and so no member list, until it has quorum.
func (j *judge) awaitedVoters(a *awaited) (all []voter) {
	for _, m := range votersAmong(a.own.Members) {
		v := voter{node: oneLine(m.Node(a.own.Members)), isLocal: SharesURL(m.PeerURLs, j.facts.local.PeerURLs)}
		if SharesURL(m.PeerURLs, a.refused) {
			v.absence = isStopped
		} else if SharesURL(m.PeerURLs, a.silent) {
			v.absence = isUnreachable
		}
		all = append(all, v)
	}
	return all
}

// stepsWithoutQuorum returns the steps for a cluster that has lost its quorum, or nil if the table has none. The way that loses
// nothing comes first.
func (j *judge) stepsWithoutQuorum(voters []voter) hint.Steps {
	node := j.facts.local.Node
	var bringBack, stop hint.Steps
	var present []voter
	var missing, off []string
	for _, v := range voters {
		there := hint.OnNodes(v.node)
		switch v.absence {
		case isPresent:
			present = append(present, v)
			continue
		case isStopped:
			if !v.isLocal {
				bringBack = append(bringBack, hint.Step{If: distro.HasItsData(v.node), Where: there, Why: "find out why etcd has stopped", Command: "etcdkit health"})
			}
			bringBack = append(bringBack, hint.Step{If: distro.HasItsData(v.node), Where: there, Why: "start etcd", Command: node.Advice.Start})
			stop = append(stop, hint.Step{If: distro.WasNotReset(v.node), Where: there, Why: "keep etcd stopped", Command: node.Advice.Stop})
		default:
			off = append(off, v.node)
		}
		missing = append(missing, v.node)
	}
	quorum := Voting{Voters: len(voters)}.Quorum()
	if !node.Operable() || present == nil || len(present) >= quorum {
		return nil
	}
	slices.Sort(off)
	needed := neededVoters(missing, quorum-len(present))
	restore := j.restoreFromNewest(present, off)
	if stop == nil { // only machines are missing
		return hint.Steps{{If: distro.MachinesCanReturn, Why: "start " + needed + ", which loses nothing", Chore: distro.StartMachines}}.
			Or(compareDisks()).Or(underCondition(distro.MachinesAreOff, restore)...)
	}
	if off != nil {
		bringBack = slices.Insert(bringBack, 0, hint.Step{If: distro.MachinesCanReturn, Why: "start " + strings.Join(off, ", "), Chore: distro.StartMachines})
	}
	giveUp := hint.Step{If: hint.Condition(nodesOf(present).String() + " has the right data"), Why: "give up the missing members, which must be stopped or off"}
	return slices.Concat(hint.Steps{{If: distro.EnoughHaveData, Why: "start etcd on " + needed + ", which loses nothing"}}, bringBack).
		Or(compareDisks()).Or(node.OncePeersArePrepared(slices.Concat(hint.Steps{giveUp}, stop, restore))...).Or(askNodeWithData())
}

// askNodeWithData is the last way where this node may not see all nodes that have data.
func askNodeWithData() hint.Step {
	return hint.Step{If: distro.OthersHaveNewerData, Where: hint.On(hint.AnotherNode), Why: "follow the advice of", Command: "etcdkit health"}
}

// cannotTell returns steps that say what is unknown, and send the operator to the nodes of the suspects. Some causes, such
// as a copy of another member's data, can be seen only there. It returns nil if no other node is a suspect.
func (j *judge) cannotTell(what string, suspects []voter, lastResort string) hint.Steps {
	var ask hint.Steps
	for _, v := range suspects {
		if !v.isLocal {
			ask = append(ask, hint.Step{If: distro.WasNotReset(v.node), Where: hint.OnNodes(v.node), Why: "look for the cause", Command: "etcdkit health"})
		}
	}
	if !j.facts.local.Node.Operable() || ask == nil {
		return nil
	}
	return slices.Concat(hint.Prose("from this node, it is unknown "+what), ask, hint.Steps{{If: "that shows no cause", Why: lastResort}})
}

// stepsWhileWaiting returns the steps for the member of this node if it waits for a quorum, or nil if the table has none.
func (j *judge) stepsWhileWaiting(a *awaited) hint.Steps {
	voters := j.awaitedVoters(a)
	present := slices.DeleteFunc(slices.Clone(voters), func(v voter) bool { return v.absence != isPresent })
	if !(Voting{Voters: len(voters), Alive: len(present)}).Serves() {
		return j.stepsWithoutQuorum(voters)
	}
	return j.cannotTell(whyNoQuorum, present, peersNext+"\n"+connectionsNext)
}

const whyNoQuorum = "why the members that run form no quorum"

// stepsWhileOthersWait is stepsWhileWaiting for a node that has the member list. It returns nil if too few voters run, or if
// their certificates or peer URLs show the cause.
func (j *judge) stepsWhileOthersWait(lastResort string) hint.Steps {
	var running Voting
	var waiting []voter
	for _, m := range j.facts.Listed() {
		if j.facts.handshakeNext(m) != "" {
			return nil
		}
		if m.Learner {
			continue
		}
		running = running.With(m.Reachable || m.Waiting)
		if m.Waiting {
			waiting = append(waiting, voter{node: nodeOf(m), isLocal: j.facts.local.serves(m)})
		}
	}
	if !running.Serves() || joinNext(j.facts, "") != "" {
		return nil
	}
	return j.cannotTell(whyNoQuorum, waiting, lastResort)
}

// stepsWithHiddenQuorum returns the steps for a cluster that serves although most of its voters do not answer this node.
func (j *judge) stepsWithHiddenQuorum() hint.Steps {
	var unseen []voter
	for _, m := range j.facts.Listed() {
		// A copy of its data leaves another node's client URL in the list, and may be caught between a start and a crash.
		mayBeCopied := j.absenceOf(m) == isUnclear && !advertisesOwnHost(m)
		if (j.absenceOf(m) == isStopped || mayBeCopied) && !m.Learner {
			unseen = append(unseen, voter{node: nodeOf(m), isLocal: j.facts.local.serves(m)})
		}
	}
	const what = "who votes in place of the members that do not answer"
	if len(unseen) == 1 && unseen[0].isLocal && j.facts.local.Node.Operable() {
		return hint.Steps{{Where: hint.On(hint.OtherNodes), Why: "look for a copy of this node's data, because it is unknown " + what, Command: "etcdkit health"}}
	}
	return j.cannotTell(what, unseen, "run this command on a host that can reach their advertised URLs")
}

// underCondition makes a condition apply to all steps, without replacing that of the first one.
func underCondition(condition hint.Condition, steps hint.Steps) hint.Steps {
	if steps[0].If != "" {
		steps = slices.Insert(steps, 0, hint.Step{Why: "give them up"})
	}
	return steps.If(condition)
}

func compareDisks() hint.Step {
	return hint.Step{If: distro.DisksAreReadable, Why: `they may have newer data; see "Quorum is lost" in`, Command: recoveryHelp}
}

// restoreFromNewest returns the steps that make a new cluster from the present member that has applied the most. off are
// the nodes that cannot be stopped.
func (j *judge) restoreFromNewest(present []voter, off []string) (steps hint.Steps) {
	node := j.facts.local.Node
	newest := slices.MaxFunc(present, func(a, b voter) int { return cmp.Compare(a.applied, b.applied) })
	if others := slices.DeleteFunc(slices.Clone(present), func(v voter) bool { return v == newest }); len(others) > 0 {
		steps = hint.Steps{{Where: nodesOf(others), Why: "stop etcd", Command: node.Advice.Stop}}
	}
	steps = append(steps, j.keepFormerPeersStopped(side{})...)
	command := []string{"etcdkit", "node", "restore", node.DataDir}
	if off != nil {
		command = append(command, "--lost", strings.Join(off, ","))
	}
	restore := hint.Step{Why: "make a new cluster from this node's data; writes that had not reached it are lost", Command: hint.ShellLine(command...)}
	if !newest.isLocal {
		restore.Where, restore.Why = hint.OnNodes(newest.node), "make a new cluster from its data; writes that had not reached it are lost"
	}
	return append(steps, restore)
}

func nodesOf(voters []voter) hint.Place {
	var names []string
	for _, v := range voters {
		names = append(names, v.node)
	}
	return hint.OnNodes(names...)
}
