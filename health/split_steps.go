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
	return j.facts.local.Node.OncePeersArePrepared(j.waysFromSplit(seen))
}

func (j *judge) waysFromSplit(seen sighting) hint.Steps {
	own, others := j.ownSide(), j.facts.otherSides(seen)
	other := others[0]
	wasRestoredHere := slices.ContainsFunc(j.facts.former, func(s formerPeer) bool { return s.Cluster == seen.Cluster && s.precedesRestore })
	if ask := j.cannotTell("whether the other cluster runs on a copy of a member's data", other.mayBeCopies, "give each member its own name and client URL"); ask != nil {
		return ask
	}
	switch {
	case other.hasReplaced(own):
		return j.keepRestore(other, own)
	case own.hasReplaced(other), wasRestoredHere && other.replaces == nil:
		return j.keepRestore(own, other)
	case len(own.listed) == 1 && other.hasQuorum:
		return j.keepAny(slices.Insert(others, 1, own))
	}
	return j.keepAny(slices.Insert(others, 0, own))
}

func (j *judge) keepRestore(restored, old side) hint.Steps {
	const name = "the restored cluster"
	return append(j.giveUp(old, "the old cluster"), j.join(restored, name, old)...).
		Or(hint.Step{If: "the restore was a mistake", Why: `see "There are two clusters" in`, Command: recoveryHelp})
}

// keepAny returns one way for each side that the operator may keep. A way first saves and stops all other sides, and then
// lets their nodes join. A side that has never stored a key is offered last.
func (j *judge) keepAny(sides []side) (ways hint.Steps) {
	isEmpty := func(s side) bool { return s.revision == 1 }
	sides = append(slices.DeleteFunc(slices.Clone(sides), isEmpty), slices.DeleteFunc(sides, func(s side) bool { return !isEmpty(s) })...)
	for i, kept := range sides {
		var stop, join hint.Steps
		for _, givenUp := range slices.Delete(slices.Clone(sides), i, i+1) {
			stop = append(stop, j.giveUp(givenUp, givenUp.String())...)
			for _, step := range j.join(kept, kept.String(), givenUp) {
				if !slices.ContainsFunc(join, func(s hint.Step) bool { return s.Text() == step.Text() }) {
					join = append(join, step)
				}
			}
		}
		ways = ways.Or(append(stop, join...).If(hint.Condition(kept.String() + " has the right data"))...)
	}
	if !slices.ContainsFunc(sides, func(s side) bool { return len(s.listed) > 1 }) { // each side lists only itself, so there may be nodes that none of them shows
		ways = ways.Or(askNodeWithData())
	}
	return ways
}

func (s side) String() string { return "the cluster of " + placeOf(s.running...).String() }

func placeOf(members ...etcd.RosterMember) hint.Place {
	var names []string
	for _, m := range members {
		names = append(names, oneLine(cmp.Or(m.Name, output.ID(m.ID))))
	}
	return hint.OnNodes(names...)
}

// giveUp returns the steps that save a side, and stop all its nodes.
func (j *judge) giveUp(givenUp side, givenUpName string) hint.Steps {
	const loss = "its writes since the split will be lost"
	stop := hint.Step{Where: placeOf(givenUp.running...), Why: "stop etcd", Command: j.facts.local.Node.Advice.Stop}
	if len(givenUp.serving) == 0 {
		stop.Why = fmt.Sprintf("stop %s, which cannot send a snapshot; %s, so keep its data directory", givenUpName, loss)
		return hint.Steps{stop}
	}
	return hint.Steps{j.save(givenUp, "save "+givenUpName+", because "+loss), stop}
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
			if !isLocalURL(u) || (slices.ContainsFunc(m.PeerURLs, isLocalURL) && s.unlistedURL == "") {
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
	case node.Operable() && !kept.hasRoomFor(givenUp):
		why := "first repair the cluster, which accepts no new member while one is down, and then check " + where.String() + " again"
		return hint.Steps{{Where: placeOf(kept.running...), Why: why, Command: "etcdkit health"}}
	case node.Operable():
		rejoin := distro.RejoinCommand
		if !givenUp.listsNodeOf(kept) || hasDefaultURL(givenUp.listed) {
			rejoin += " " + hint.ShellLine("--endpoints", kept.endpoint())
		}
		step := hint.Step{Where: where, Why: "join " + keptName, Command: rejoin}
		before := append(j.keepFormerPeersStopped(kept), kept.toListOwnURL()...)
		if givenUp.mayHaveStartedEmpty() {
			return append(before, distro.ForceIfStartedEmpty(step, where.String())...)
		}
		return append(before, step)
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

// hasRoomFor reports whether a side may keep its quorum with one more voter that is down, which is how etcd counts a new
// member. The members on the nodes that join do not count, because a rejoin removes them first.
//
// This node does not ask every member of another cluster. So one of those is down only if it has never started.
func (s side) hasRoomFor(joining side) bool {
	isAmong := func(members []etcd.RosterMember, m etcd.RosterMember) bool {
		return slices.ContainsFunc(members, func(other etcd.RosterMember) bool { return SharesURL(other.PeerURLs, m.PeerURLs) })
	}
	var voting Voting
	for _, m := range votersAmong(s.listed) {
		if isAmong(joining.running, m) {
			continue
		}
		mayRunUnseen := !s.isOwn && m.Name != ""
		voting = voting.With(isAmong(s.running, m) || mayRunUnseen)
	}
	return voting.Alive == voting.Voters || voting.With(false).Serves()
}

// mayHaveStartedEmpty reports whether a side has keys, and may be a first node that has lost its data.
func (s side) mayHaveStartedEmpty() bool {
	started := slices.DeleteFunc(slices.Clone(s.listed), func(m etcd.RosterMember) bool { return m.Name == "" })
	return len(started) == 1 && !hasDefaultURL(s.listed) && s.revision > 1 && !etcd.WasRestored(s.revision, s.raftIndex)
}

// toListOwnURL returns the step that lets other nodes join a side, if it needs one.
func (s side) toListOwnURL() hint.Steps {
	if s.unlistedURL == "" {
		return nil
	}
	return hint.Steps{{
		Where: placeOf(s.running...), Why: "correct the peer URL in its member list, which is etcd's default",
		Command: hint.ShellLine("etcdkit", "--expect-cluster-id", output.ID(s.cluster), "member", "update", output.ID(s.listed[0].ID), "--peer-urls", s.unlistedURL),
	}}
}

// listsNodeOf reports whether the member list of a side leads to a running node of the other one.
func (s side) listsNodeOf(other side) bool {
	list := sighting{Roster: etcd.Roster{Members: s.listed}}
	return slices.ContainsFunc(other.running, func(m etcd.RosterMember) bool { return list.lists(m.PeerURLs) })
}
