package health

import (
	"cmp"
	"slices"

	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the steps from several clusters to one that work for any etcd. Package recovery has those with the node commands.

const recoveryHelp = "etcdkit help recovery"

// split returns the cluster that was checked, followed by its rivals.
func (j *judge) split() recovery.Split {
	sides := append([]recovery.Side{j.ownSide()}, j.facts.rivals().Sides()...)
	return recovery.Split{Sides: sides, RestoredHere: j.facts.past.Restored, Keep: j.keep}
}

// ownSide returns the cluster that was checked.
func (j *judge) ownSide() (own recovery.Side) {
	for _, m := range j.facts.Listed() {
		isOtherEtcd := m.second != nil || len(m.OtherAnswers) > 0
		if !m.Reachable && (!m.servesPeers() || isOtherEtcd) {
			continue
		}
		seen := recovery.Sighting{Peer: m.inRoster(), Tie: recovery.Own, State: recovery.Runs, Roster: j.facts.roster(), IsWaiting: m.Waiting}
		seen.Name, seen.URL = cmp.Or(m.Name, m.IDHex), m.Endpoint
		if s := m.Status; s != nil {
			seen.Status = &recovery.Status{Member: m.ID, Revision: s.Revision, RaftIndex: s.Index, HasLeader: s.LeaderID != 0, Replaces: j.facts.replaces}
		}
		own.Nodes = append(own.Nodes, seen)
	}
	if own.Nodes == nil { // its last member has failed during the check
		own.Nodes = recovery.Survey{j.facts.ownAnswer()}
	}
	return own
}

// keep returns the steps that save and stop the other sides, and then add their nodes to the one that is kept.
func (j *judge) keep(kept recovery.Side, givenUp []recovery.Side) (steps hint.Steps) {
	const loss = "its writes since the split will be lost"
	var nodes recovery.Survey
	for _, side := range givenUp {
		stop := hint.Step{Where: side.Nodes.Place(), Why: "stop etcd", Command: j.facts.local.Node.Advice.Stop}
		if side.Serving() != nil || side.HasQuorum() {
			steps = append(steps, j.save(side, "save "+side.String()+", because "+loss))
		} else {
			stop.Why += ", which cannot send a snapshot; " + loss + ", so keep its data directory"
		}
		steps, nodes = append(steps, stop), append(nodes, side.Nodes...)
	}
	return append(steps, j.join(kept, nodes)...)
}

// save returns the step that saves a side. A command that begins with a flag does not get the connection flags of
// this check, which lead to the other side.
func (j *judge) save(s recovery.Side, why string) hint.Step {
	step, from := hint.Step{Why: why}, append(s.Serving(), s.Nodes...)[:1]
	var flags []string
	switch {
	case s.HasThisNode():
	case j.facts.local.Endpoint != "": // that node finds its certificates as this one does
		step.Where = from.Place()
		flags = []string{"--expect-cluster-id", output.ID(s.Cluster())}
	default:
		endpoint := cmp.Or(from[0].Endpoint(), "URL")
		step.Why += etcd.AddTLS([]string{endpoint})
		flags = []string{"--endpoints", endpoint}
	}
	step.Command = hint.ShellLine(slices.Concat([]string{"etcdkit"}, flags, []string{"snapshot", "save", "split-" + output.ID(s.Cluster()) + ".db"})...)
	return step
}

// join returns the steps for nodes whose etcd has been stopped.
func (j *judge) join(kept recovery.Side, nodes recovery.Survey) hint.Steps {
	node := j.facts.local.Node
	switch {
	case !kept.HasQuorum():
		return hint.Steps{{Where: kept.Nodes.Place(), Why: "find out how to restore the quorum", Command: "etcdkit health"}}
	case node.Operable():
		return hint.Steps{{Where: nodes.Place(), Why: "find out how to join " + kept.String(), Command: "etcdkit health"}}
	case node.Advice.OwnsMembers:
		return node.Advice.Replace
	}
	if i := slices.IndexFunc(j.facts.Listed(), func(m Member) bool { return m.second != nil }); i >= 0 && kept.HasThisNode() {
		return hint.Text(j.takeBackNext(j.facts.Listed()[i])).Usual.Steps
	}
	return hint.Steps{{Why: "add " + nodes.Place().String() + " to " + kept.String() + " with empty data directories; see", Command: recoveryHelp}}
}

// secondClusterNext is the advice if only the client URL of a member shows another cluster, whose members are unknown.
func (j *judge) secondClusterNext(m Member) string {
	next := "save a snapshot there, and stop the etcd there; its writes since the split will be lost\n"
	if j.mayLackQuorum() {
		next += "then restore the quorum, and check again"
	} else {
		next += j.takeBackNext(m)
	}
	return next + "\nif that node was restored, check the health there instead"
}

// takeBackNext says how to bring back a member whose own cluster has been stopped.
func (j *judge) takeBackNext(m Member) string {
	if len(m.ClientURLs) == 0 {
		return "then start it with an empty data directory, --initial-cluster-state=existing, and all these members in --initial-cluster:" +
			hint.Command("etcdkit", "member", "list")
	}
	return "then replace the member" + j.replaceNext(m)
}
