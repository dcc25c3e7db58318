package health

import (
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/problem"
)

// missing reports a member of the member list that does not answer.
func (j *judge) missing(m Member) {
	const elsewhere = "\nif only this host cannot reach the advertised URL, use another host or other --endpoints"
	replace := "\nif the member cannot be recovered, replace it" + j.replaceNext(m)
	mayBeHidden := m.FromList && ReadsServed(j.facts)
	seemsDown := (m.refused() || m.cause == causeUnreachable) && !MayLive(j.facts, m)
	next := j.unlessLost(j.startNext(m), replace)
	switch steps := j.missingSteps(m); {
	case mayBeHidden && !seemsDown:
		next = m.advice() + elsewhere
	case steps != nil:
		j.advise(Warning, m.Label(), problem.NoAnswer, steps, "%s", noAnswer(m))
		return
	case mayBeHidden && !m.refused():
		next = j.unlessLost(m.advice()+elsewhere, replace)
	}
	j.find(Warning, m.Label(), problem.NoAnswer, next, "%s", noAnswer(m))
}

// missingSteps returns the steps for a member that is stopped or unreachable while the others have quorum. It returns
// nil unless the node commands apply.
func (j *judge) missingSteps(m Member) hint.Steps {
	node := j.facts.local.Node
	if !node.Operable() || j.mayLackQuorum() {
		return nil
	}
	there := hint.OnNodes(oneLine(m.Label()))
	switch {
	case m.refused():
		steps := hint.Steps{{Where: there, Why: "start etcd", Command: node.Advice.Start}}
		if !j.facts.local.serves(m) {
			steps = slices.Insert(steps, 0, hint.Step{Where: there, Why: "find out why etcd has stopped", Command: "etcdkit health"})
		}
		return steps.Or(distro.Rejoin(there).If(distro.MemberIsLost)...)
	case m.cause == causeUnreachable && !j.facts.local.serves(m):
		look := hint.Steps{{If: distro.MachineIsUp, Where: there, Why: "check that no firewall blocks the port, and look for other causes", Command: "etcdkit health"}}
		return look.Or(node.ToReplaceMachine(m.IDHex, oneLine(m.Name)).If(distro.MachineIsGone)...)
	}
	return nil
}

// lostQuorum reports a cluster that has no quorum.
func (j *judge) lostQuorum() {
	why, next := LostQuorum(j.facts)
	if why == "" {
		return
	}
	j.lost = true
	for _, s := range j.facts.rivals() {
		if j.facts.sideOf(s).hasReplaced(j.ownSide()) { // to restore this quorum would revive the old cluster
			j.advise(Critical, "", problem.QuorumLost, j.endSplit(s), "%s; a restore has replaced this cluster", why)
			return
		}
	}
	if steps := j.lastNodeSteps(); steps != nil {
		j.advise(Critical, "", problem.QuorumLost, steps, "%s", why)
		return
	}
	j.find(Critical, "", problem.QuorumLost, next, "%s", why)
}

// lastNodeSteps returns the steps for a node that reaches the machine of no other member, and otherwise nil.
func (j *judge) lastNodeSteps() hint.Steps {
	node := j.facts.local.Node
	var lost []string
	for _, m := range j.facts.Listed() {
		if j.facts.local.serves(m) {
			continue
		}
		if m.cause != causeUnreachable || m.Learner {
			return nil
		}
		lost = append(lost, oneLine(m.Name))
	}
	if !node.Operable() || lost == nil {
		return nil
	}
	slices.Sort(lost)
	needed := VotingOf(j.facts.Members).Quorum() - 1
	return hint.Steps{
		{If: distro.MachinesCanReturn, Why: "start " + neededVoters(lost, needed) + ", which loses nothing", Chore: distro.StartMachines},
		{Or: true, If: distro.DisksAreReadable, Why: `they may have newer data; see "Quorum is lost" in`, Command: "etcdkit help recovery"},
		{
			Or: true, If: distro.MachinesAreOff, Why: "make a new cluster from this node's data; writes that had not reached it are lost",
			Command: hint.ShellLine("etcdkit", "node", "restore", node.DataDir, "--lost", strings.Join(lost, ",")),
		},
	}
}
