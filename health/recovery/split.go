package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the rows for several clusters. Their data cannot be merged, so one is kept, and the others join it.

// A Split is several clusters on the nodes of one.
type Split struct {
	Sides []Side
	// RestoredHere is the ID of the cluster that this node has made with its last restore, or 0.
	RestoredHere uint64
	// Keep returns the steps that keep one side, and give up the others.
	Keep func(kept Side, givenUp []Side) hint.Steps
}

// restored returns the index of the side that runs, and that a restore has put in the place of all others, or -1.
func (s Split) restored() int {
	return slices.IndexFunc(s.Sides, func(side Side) bool {
		wasMadeHere := side.HasThisNode() && side.Cluster() == s.RestoredHere
		replaced := 0
		for _, other := range s.Sides {
			if side.HasReplaced(other) || (wasMadeHere && other.Cluster() != side.Cluster() && other.status().Replaces == nil) {
				replaced++
			}
		}
		return replaced == len(s.Sides)-1 && side.Nodes[0].State == Runs
	})
}

// IsAfterRestore reports whether a restore has replaced all sides but one.
func (s Split) IsAfterRestore() bool { return s.restored() >= 0 }

// Ways returns the advice. A restore was meant to replace the other clusters. Without one, only the operator can choose.
func (s Split) Ways() hint.Ways {
	keep := func(i int) hint.Steps { return s.Keep(s.Sides[i], slices.Delete(slices.Clone(s.Sides), i, i+1)) }
	if i := s.restored(); i >= 0 {
		return hint.Ways{
			Usual: hint.Way{If: distro.RestoreWasMeant, Steps: keep(i)},
			Other: hint.Way{If: distro.RestoreWasMistake, Steps: hint.Steps{{Why: `see "There are two clusters" in`, Command: guideCommand}}},
		}
	}
	s.Sides = slices.SortedStableFunc(slices.Values(s.Sides), func(a, b Side) int { return slices.Compare(s.merits(b), s.merits(a)) })
	// Of three clusters, two come from the same snapshot.
	second := max(1, slices.IndexFunc(s.Sides, func(side Side) bool { return side.wasRestored() != s.Sides[0].wasRestored() }))
	way := func(i int) hint.Way { return hint.Way{If: distro.HasRightData(s.Sides[i].String()), Steps: keep(i)} }
	return hint.Ways{Usual: way(0), Other: way(second), IsChoice: true}
}

// merits returns what makes a side the likelier one to keep, beginning with what counts most.
func (s Split) merits(side Side) []int {
	count := func(holds bool) int {
		if holds {
			return 1
		}
		return 0
	}
	hasKeys := side.Revision() != 1
	return []int{count(hasKeys), count(slices.ContainsFunc(s.Sides, side.HasReplaced)), count(side.HasQuorum()), len(side.members()), count(side.HasThisNode())}
}

func (p Picture) split() Split {
	return Split{Sides: p.sides(), RestoredHere: p.Past.Restored, Keep: p.keep}
}

// isPlainSplit reports whether there are several clusters, and each node is the member that its own cluster takes it for.
func (f fault) isPlainSplit() bool {
	return f.IsSplit() && f.Own.Holding.Owner == nil && !f.Survey.mayHaveCopy()
}

func (f fault) hasRestoredSide() bool { return f.isPlainSplit() && f.split().IsAfterRestore() }

// hasTwoHistories reports two clusters, or three after a restore on two nodes.
func (f fault) hasTwoHistories() bool {
	restored := slices.DeleteFunc(f.sides(), func(s Side) bool { return !s.wasRestored() })
	wasRemoved := len(f.Own.Data.Members) > 0 && !f.Own.Data.HasMember(f.Own.Data.Member) // then its data cannot be started
	return f.isPlainSplit() && !wasRemoved && (len(f.sides()) == 2 || (len(f.sides()) == 3 && len(restored) == 2))
}

func (f fault) endSplit() hint.Ways { return f.split().Ways() }

// keep stops all other sides before the first node joins, because a rejoin refuses while it sees two clusters.
func (p Picture) keep(kept Side, givenUp []Side) (steps hint.Steps) {
	var nodes Survey
	for _, side := range givenUp {
		nodes = append(nodes, side.Nodes...)
	}
	if running := nodes.in(Runs); running != nil {
		steps = hint.Steps{{Where: p.placeOf(running), Why: "stop etcd; " + lossOf(nodes), Command: p.Node.Advice.Stop}}
	}
	switch {
	case kept.Nodes[0].State != Runs:
		return slices.Concat(steps, p.Own.Start, hint.Steps{checkAgain()})
	case !kept.Admits(nodes):
		return append(steps, toRepair(kept))
	}
	join := p.join(kept, givenUp...)
	if steps == nil {
		join[len(join)-1].Why += "; " + lossOf(nodes)
	}
	return append(steps, join...)
}

func lossOf(nodes Survey) string {
	return "the writes that are only on " + nodes.Place().String() + " are lost"
}

// isRestoredAlone reports a restore without flags on this node, while its former peers do not answer.
func (f fault) isRestoredAlone() bool {
	here := f.here()
	return len(f.sides()) == 1 && here.ListsDefaultURL() && !isLoopback(here.URL) && f.visitOthers() != nil
}

func (f fault) visitOrKeepRestore() hint.Ways {
	keep := toListURL(f.here())
	keep.Why += "; the writes that are only on the other nodes are lost"
	return hint.Ways{
		Usual: hint.Way{If: distro.OthersHaveNewerData, Steps: f.visitOthers()},
		Other: hint.Way{If: distro.RestoredHere, Steps: hint.Steps{keep}},
	}
}

// describe is the advice for a state that has no plan.
func (f fault) describe() hint.Ways {
	lines := []string{"change nothing, because there is no safe plan for this state:"}
	nodes := f.Survey.where(func(seen Sighting) bool { return seen.Tie != Caller || seen.Err == nil })
	slices.SortFunc(nodes, func(a, b Sighting) int { return cmp.Compare(a.Name, b.Name) })
	for _, seen := range nodes {
		line := "- " + oneLine(seen.Name) + ": " + seen.summary()
		if seen.Tie == Own && !f.Own.Holding.IsOwn() {
			line += "; " + f.Own.Holding.Evidence
		}
		lines = append(lines, line)
	}
	return hint.Only(
		hint.Step{Why: strings.Join(lines, "\n")},
		hint.Step{Why: `copy the data directory of each node to a safe place, and then see "When health has no plan" in`, Command: guideCommand, Chore: distro.CopyData},
	)
}

func (s Sighting) summary() string {
	switch {
	case s.State == Stopped:
		return "etcd is stopped"
	case s.State == Off:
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
