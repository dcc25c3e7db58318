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

// This file has the rows for several clusters. Their data cannot be merged, so one is kept, and the others join it.

// restoredSide returns the index of the side that runs, and that a restore has put in the place of all others, or -1.
func (p Overview) restoredSide() int {
	sides := p.sides()
	return slices.IndexFunc(sides, func(side peerports.Side) bool {
		wasMadeHere := side.HasThisNode() && side.Cluster() == p.Past.Restored
		replaced := 0
		for _, other := range sides {
			if side.HasReplaced(other) || (wasMadeHere && other.Cluster() != side.Cluster() && other.Status().Replaces == nil) {
				replaced++
			}
		}
		return replaced == len(sides)-1 && side.Nodes[0].State == peerports.Runs && !side.IsEmpty()
	})
}

// hasOneSideWithData reports whether all other sides are empty.
func (f fault) hasOneSideWithData() bool { return f.canKeepAnySide() && len(withData(f.sides())) == 1 }

// keepData offers no choice, because an empty cluster is never the right one.
func (f fault) keepData() hint.Alternatives {
	return hint.Only(f.keep(f.sides(), withData(f.sides())[0])...)
}

// keepRestored offers no choice, because a restore was meant to replace the other clusters.
func (f fault) keepRestored() hint.Alternatives {
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.RestoreWasMeant, Steps: f.keep(f.sides(), f.restoredSide())},
		Other: hint.Alternative{If: distro.RestoreWasMistake, Steps: hint.Steps{{Why: `see "There are two clusters" in`, Command: guideCommand}}},
	}
}

func (f fault) chooseSide() hint.Alternatives {
	found := f.sides()
	sides := slices.SortedStableFunc(slices.Values(found), func(a, b peerports.Side) int { return slices.Compare(merits(b, found), merits(a, found)) })
	// Of three clusters, two come from the same snapshot.
	second := max(1, slices.IndexFunc(sides, func(side peerports.Side) bool { return side.WasRestored() != sides[0].WasRestored() && !side.IsEmpty() }))
	way := func(i int) hint.Alternative {
		return hint.Alternative{If: distro.HasRightData(sides[i].String()), Steps: f.keep(sides, i)}
	}
	return hint.Alternatives{Usual: way(0), Other: way(second), IsChoice: true}
}

// merits returns what makes one of some sides the likelier one to keep, beginning with what counts most.
func merits(side peerports.Side, all []peerports.Side) []int {
	count := func(holds bool) int {
		if holds {
			return 1
		}
		return 0
	}
	hasKeys := side.Revision() != 1 && !side.IsEmpty()
	return []int{count(hasKeys), count(slices.ContainsFunc(all, side.HasReplaced)), count(side.HasQuorum()), len(side.Members()), count(side.HasThisNode())}
}

// isPlainSplit reports whether there are several clusters, and each node is the member that its own cluster takes it for.
func (f fault) isPlainSplit() bool {
	return f.IsSplit() && f.Own.Holding.Owner == nil && !f.Scan.MayHaveCopy()
}

func (f fault) hasRestoredSide() bool { return f.isPlainSplit() && f.restoredSide() >= 0 }

// hasTwoHistories reports two clusters, or three after a restore on two nodes.
func (f fault) hasTwoHistories() bool {
	restored := slices.DeleteFunc(f.sides(), func(s peerports.Side) bool { return !s.WasRestored() })
	return f.canKeepAnySide() && (len(f.sides()) == 2 || (len(f.sides()) == 3 && len(restored) == 2))
}

func (f fault) canKeepAnySide() bool {
	wasRemoved := len(f.Own.Data.Members) > 0 && !f.Own.Data.HasMember(f.Own.Data.Member) // then its data cannot be started
	return f.isPlainSplit() && !wasRemoved
}

// keep stops all other sides before the first node joins, because a rejoin refuses while it sees two clusters.
func (p Overview) keep(sides []peerports.Side, index int) (steps hint.Steps) {
	kept, givenUp := sides[index], slices.Delete(slices.Clone(sides), index, index+1)
	nodes, stop := nodesOf(givenUp), "stop etcd; "
	for _, side := range givenUp {
		switch {
		case p.Node.Operable():
		case side.Serving() != nil || side.HasQuorum():
			steps = append(steps, p.toSave(side))
		default: // it cannot send a snapshot
			stop = "stop etcd, and keep a copy of its data directory; "
		}
	}
	if running := nodes.In(peerports.Runs); running != nil {
		steps = append(steps, hint.Step{Where: p.placeOf(running), Why: stop + p.lossOf(givenUp), Command: p.Node.Advice.Stop})
	}
	switch {
	case kept.Nodes[0].State != peerports.Runs:
		return slices.Concat(steps, p.Own.Start, hint.Steps{checkAgain()})
	case !kept.Admits(nodes):
		return append(steps, toRepair(kept))
	}
	join := p.join(kept, givenUp...)
	if steps == nil {
		join[len(join)-1].Why += "; " + p.lossOf(givenUp)
	}
	return append(steps, join...)
}

func nodesOf(sides []peerports.Side) (nodes peerports.Scan) {
	for _, side := range sides {
		nodes = append(nodes, side.Nodes...)
	}
	return nodes
}

func (p Overview) lossOf(sides []peerports.Side) string {
	nodes := nodesOf(sides).Place().String()
	switch {
	case withData(sides) != nil:
		return "the writes that are only on " + nodes + " are lost"
	case p.Node.Operable():
		return nodes + " started empty, and any writes since then stay in member.old"
	}
	return nodes + " started empty, and any writes since then are only in that copy"
}

// isRestoredAlone reports a restore without flags on this node, while its former peers do not answer.
func (f fault) isRestoredAlone() bool {
	here := f.here()
	return len(f.sides()) == 1 && here.ListsDefaultURL() && !peerports.IsLoopback(here.URL) && f.visitOthers() != nil
}

func (f fault) visitOrKeepRestore() hint.Alternatives {
	keep := toListURL(f.here())
	keep.Why += "; the writes that are only on the other nodes are lost"
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.OthersHaveNewerData, Steps: f.visitOthers()},
		Other: hint.Alternative{If: distro.RestoredHere, Steps: hint.Steps{keep}},
	}
}

// keepOneOfDefaults is for a package that has started etcd on each node before it had any settings. Those clusters have the
// same IDs, so the scan cannot tell them apart.
func (f fault) keepOneOfDefaults() hint.Alternatives {
	keep := hint.Steps{{Where: hint.On(hint.OtherNodes), Why: "save a snapshot, and stop etcd; the writes that are only there are lost", Command: f.Node.Advice.Stop}}
	if here := f.here(); here.ListsDefaultURL() && here.URL != etcd.DefaultPeerURL {
		keep = append(keep, toListURL(here))
	}
	add := hint.Step{Why: "add the other nodes to this one with empty data directories; see", Command: "etcdkit help troubleshooting"}
	return hint.Alternatives{
		Usual:    hint.Alternative{If: distro.HasRightData("this node"), Steps: append(keep, add)},
		Other:    hint.Alternative{If: distro.HasRightData("another node"), Steps: hint.Steps{{Why: "follow the advice there", Command: healthCommand}}},
		IsChoice: true,
	}
}

// describe is the advice for a state that has no plan.
func (f fault) describe() hint.Alternatives {
	lines := []string{"change nothing, because there is no safe plan for this state:"}
	nodes := f.Scan.Where(func(seen peerports.Observation) bool { return seen.Tie != peerports.Caller || seen.Err == nil })
	slices.SortFunc(nodes, func(a, b peerports.Observation) int { return cmp.Compare(a.Name, b.Name) })
	for _, seen := range nodes {
		line := "- " + peerports.OneLine(seen.Name) + ": " + summaryOf(seen)
		if seen.Tie == peerports.Own && !f.Own.Holding.IsOwn() {
			line += "; " + f.Own.Holding.Evidence
		}
		lines = append(lines, line)
	}
	return hint.Only(
		hint.Step{Why: strings.Join(lines, "\n")},
		hint.Step{Why: `copy the data directory of each node to a safe place, and then see "When health has no plan" in`, Command: guideCommand, Chore: distro.CopyData},
	)
}

func summaryOf(s peerports.Observation) string {
	switch {
	case s.State == peerports.Stopped:
		return "etcd is stopped"
	case s.State == peerports.Off:
		return "its machine does not answer"
	case s.Err != nil:
		return "etcd cannot be asked"
	}
	text := fmt.Sprintf("runs cluster %s with %s", output.ID(s.Cluster), output.Count(len(s.Members), "member"))
	if s.Status != nil {
		text += fmt.Sprintf(", at revision %d", s.Status.Revision)
	}
	if s.IsWaiting || (s.Status != nil && !s.Status.HasLeader) {
		text += ", without quorum"
	}
	return text
}
