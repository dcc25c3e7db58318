package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

const recoveryHelp = "etcdkit help recovery"

// endSplit returns the steps from two clusters to one.
//
// A restore was meant to replace the other cluster, so both sides advise keeping it. Without one, only the operator can
// choose, and the likelier way comes first: a member that is alone beside a quorum has usually lost its data.
func (j *judge) endSplit(seen sighting) hint.Steps {
	own, other := j.ownSide(), j.facts.sideOf(seen)
	wasRestoredHere := slices.ContainsFunc(j.facts.former, func(s formerPeer) bool { return s.Cluster == seen.Cluster && s.precedesRestore })
	switch {
	case other.hasReplaced(own):
		return j.keepRestore(other, own)
	case own.hasReplaced(other), wasRestoredHere && other.replaces == nil:
		return j.keepRestore(own, other)
	case len(own.listed) == 1 && other.hasQuorum:
		return j.keepEither(other, own)
	}
	return j.keepEither(own, other)
}

func (j *judge) keepRestore(restored, old side) hint.Steps {
	return j.keep(restored, "the restored cluster", old, "the old cluster").
		Or(hint.Step{If: "the restore was a mistake", Why: `see "There are two clusters" in`, Command: recoveryHelp})
}

func (j *judge) keepEither(likelier, other side) hint.Steps {
	way := func(kept, givenUp side) hint.Steps {
		return j.keep(kept, kept.String(), givenUp, givenUp.String()).If(hint.Condition(kept.String() + " has the right data"))
	}
	return way(likelier, other).Or(way(other, likelier)...)
}

func (s side) String() string { return "the cluster of " + placeOf(s.running...).String() }

func placeOf(members ...etcd.RosterMember) hint.Place {
	var names []string
	for _, m := range members {
		names = append(names, oneLine(cmp.Or(m.Name, output.ID(m.ID))))
	}
	return hint.OnNodes(names...)
}

// keep returns the steps that save one side, stop all its nodes, and only then let them join the other side.
func (j *judge) keep(kept side, keptName string, givenUp side, givenUpName string) hint.Steps {
	const loss = "its writes since the split will be lost"
	stop := hint.Step{Where: placeOf(givenUp.running...), Why: "stop etcd", Command: j.facts.local.Node.Advice.Stop}
	join := j.join(kept, keptName, givenUp)
	if len(givenUp.serving) == 0 {
		stop.Why = fmt.Sprintf("stop %s, which cannot send a snapshot; %s, so keep its data directory", givenUpName, loss)
		return append(hint.Steps{stop}, join...)
	}
	return append(hint.Steps{j.save(givenUp, "save "+givenUpName+", because "+loss), stop}, join...)
}

// save returns the step that saves a side. A command that begins with a flag does not get the connection flags of
// this check, which lead to the other side.
func (j *judge) save(s side, why string) hint.Step {
	step := hint.Step{Why: why}
	var flags []string
	switch {
	case s.isOwn:
	case j.facts.local.Endpoint != "": // that node finds its certificates as this one does
		step.Where = placeOf(s.serving[0])
		flags = []string{"--expect-cluster-id", output.ID(s.cluster)}
	default:
		step.Why += etcd.AddTLS([]string{s.endpoint()})
		flags = []string{"--endpoints", s.endpoint()}
	}
	step.Command = hint.ShellLine(slices.Concat([]string{"etcdkit"}, flags, []string{"snapshot", "save", "split-" + output.ID(s.cluster) + ".db"})...)
	return step
}

// endpoint returns a client URL at which other members reach the side, or a placeholder.
func (s side) endpoint() string {
	for _, m := range s.serving {
		for _, u := range m.ClientURLs {
			if !isLocalURL(u) || slices.ContainsFunc(m.PeerURLs, isLocalURL) {
				return oneLine(u)
			}
		}
	}
	return "URL"
}

// join returns the steps for the nodes of a side that has been stopped.
func (j *judge) join(kept side, keptName string, givenUp side) hint.Steps {
	node, where := j.facts.local.Node, placeOf(givenUp.running...)
	switch {
	case !kept.hasQuorum:
		return hint.Steps{{Where: placeOf(kept.running...), Why: "find out how to restore the quorum", Command: "etcdkit health"}}
	case node.Operable():
		rejoin := distro.RejoinCommand
		if !givenUp.listsNodeOf(kept) {
			rejoin += " " + hint.ShellLine("--endpoints", kept.endpoint())
		}
		return hint.Steps{{Where: where, Why: "join " + keptName, Command: rejoin}}
	case node.Advice.OwnsMembers:
		return node.Advice.Replace
	}
	for _, m := range j.facts.Listed() {
		if kept.isOwn && m.second != nil && m.second.Cluster == givenUp.cluster {
			return hint.Prose(j.takeBackNext(m))
		}
	}
	return hint.Steps{{Why: "add " + where.String() + " to " + keptName + " with empty data directories; see", Command: recoveryHelp}}
}

// listsNodeOf reports whether the member list of a side leads to a running node of the other one.
func (s side) listsNodeOf(other side) bool {
	list := sighting{Roster: etcd.Roster{Members: s.listed}}
	return slices.ContainsFunc(other.running, func(m etcd.RosterMember) bool { return list.lists(m.PeerURLs) })
}
