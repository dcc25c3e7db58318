package health

import (
	"cmp"
	"net"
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
func nodeOf(m Member) string {
	if m.Name == "" && len(m.PeerURLs) > 0 {
		host, _, _ := net.SplitHostPort(etcd.HostPort(m.PeerURLs[0]))
		return oneLine(host)
	}
	return oneLine(m.Label())
}

// stepsWithQuorum returns the steps for an absent member while the others have quorum, or nil if the table has none.
func (j *judge) stepsWithQuorum(m Member) hint.Steps {
	node, name := j.facts.local.Node, nodeOf(m)
	if !node.Operable() || j.mayLackQuorum() {
		return nil
	}
	there := hint.OnNodes(name)
	start := hint.Step{Where: there, Why: "start etcd", Command: node.Advice.Start}
	rejoin := distro.Rejoin(there).If(distro.MemberIsLost)
	switch absence := j.absenceOf(m); {
	case absence == isStopped && j.facts.local.serves(m):
		return hint.Steps{start}.Or(rejoin...)
	case absence == isStopped:
		look := hint.Steps{{If: distro.WasNotReset(name), Where: there, Why: "find out why etcd has stopped", Command: "etcdkit health"}, start}
		return look.Or(node.ToJoinAgain(m.IDHex, name).If(distro.WasReset(name))...).Or(rejoin...)
	case absence == isUnreachable:
		look := hint.Steps{{If: distro.MachineIsUp, Where: there, Why: "check that no firewall blocks the port, and look for other causes", Command: "etcdkit health"}}
		return look.Or(node.ToReplaceMachine(m.IDHex, oneLine(m.Name)).If(distro.MachineIsGone)...).
			Or(hint.Step{Why: "start its machine", Chore: distro.StartMachines})
	case absence == hasNeverStarted:
		remove := hint.Steps{{If: distro.MemberIsNotComing, Why: "remove it", Command: hint.ShellLine("etcdkit", "member", "remove", m.IDHex)}}
		return remove.Or(hint.Step{Where: there, Why: "find out why it does not start", Command: "etcdkit health"})
	}
	return nil
}

// stepsWithoutQuorum returns the steps for a cluster that has lost its quorum, or nil if the table has none. The way that loses
// nothing comes first.
func (j *judge) stepsWithoutQuorum() hint.Steps {
	node := j.facts.local.Node
	var bringBack, stop hint.Steps
	var present []Member
	var missing, off []string
	for _, m := range j.facts.Listed() {
		name := nodeOf(m)
		there := hint.OnNodes(name)
		absence := j.absenceOf(m)
		switch {
		case m.Learner, absence == isUnclear, absence == isPresent && m.Status == nil:
			return nil
		case absence == isPresent:
			present = append(present, m)
			continue
		case absence == isStopped:
			if !j.facts.local.serves(m) {
				bringBack = append(bringBack, hint.Step{If: distro.HasItsData(name), Where: there, Why: "find out why etcd has stopped", Command: "etcdkit health"})
			}
			bringBack = append(bringBack, hint.Step{If: distro.HasItsData(name), Where: there, Why: "start etcd", Command: node.Advice.Start})
			stop = append(stop, hint.Step{If: distro.WasNotReset(name), Where: there, Why: "keep etcd stopped", Command: node.Advice.Stop})
		default:
			off = append(off, name)
		}
		missing = append(missing, name)
	}
	if !node.Operable() || present == nil || len(present) >= VotingOf(j.facts.Members).Quorum() {
		return nil
	}
	slices.Sort(off)
	needed := neededVoters(missing, VotingOf(j.facts.Members).Quorum()-len(present))
	restore := j.restoreFromNewest(present, off)
	if stop == nil { // only machines are missing
		return hint.Steps{{If: distro.MachinesCanReturn, Why: "start " + needed + ", which loses nothing", Chore: distro.StartMachines}}.
			Or(compareDisks()).Or(restore.If(distro.MachinesAreOff)...)
	}
	if off != nil {
		bringBack = slices.Insert(bringBack, 0, hint.Step{If: distro.MachinesCanReturn, Why: "start " + strings.Join(off, ", "), Chore: distro.StartMachines})
	}
	giveUp := hint.Step{If: hint.Condition(placeOf(asRoster(present)...).String() + " has the right data"), Why: "give up the missing members, which must be stopped or off"}
	return slices.Concat(hint.Steps{{If: distro.EnoughHaveData, Why: "start etcd on " + needed + ", which loses nothing"}}, bringBack).
		Or(compareDisks()).Or(slices.Concat(hint.Steps{giveUp}, stop, restore)...)
}

func compareDisks() hint.Step {
	return hint.Step{If: distro.DisksAreReadable, Why: `they may have newer data; see "Quorum is lost" in`, Command: recoveryHelp}
}

// restoreFromNewest returns the steps that make a new cluster from the present member that has applied the most. off are
// the nodes that cannot be stopped.
func (j *judge) restoreFromNewest(present []Member, off []string) (steps hint.Steps) {
	node := j.facts.local.Node
	newest := slices.MaxFunc(present, func(a, b Member) int { return cmp.Compare(a.Status.Applied, b.Status.Applied) })
	if others := slices.DeleteFunc(slices.Clone(present), func(m Member) bool { return m.ID == newest.ID }); len(others) > 0 {
		steps = hint.Steps{{Where: placeOf(asRoster(others)...), Why: "stop etcd", Command: node.Advice.Stop}}
	}
	command := []string{"etcdkit", "node", "restore", node.DataDir}
	if off != nil {
		command = append(command, "--lost", strings.Join(off, ","))
	}
	restore := hint.Step{Why: "make a new cluster from this node's data; writes that had not reached it are lost", Command: hint.ShellLine(command...)}
	if !j.facts.local.serves(newest) {
		restore.Where, restore.Why = hint.OnNodes(nodeOf(newest)), "make a new cluster from its data; writes that had not reached it are lost"
	}
	return append(steps, restore)
}

func asRoster(members []Member) (all []etcd.RosterMember) {
	for _, m := range members {
		all = append(all, etcd.RosterMember{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.Learner})
	}
	return all
}
