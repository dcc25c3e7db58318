package advice

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// This file has the rows for a node that has no data, or that of a member which its cluster has given up. A node that
// has lost its settings too cannot be examined; it is an absent member for the others.

// needsData reports whether the fault is that of this node's data. With quorum, other members have faults of their own.
func (f fault) needsData() bool {
	isOfOthers := f.HasQuorum && !f.isConfused() && len(f.absent.elsewhere()) > 0
	return f.Own.NeedsData && !isOfOthers
}

func (f fault) canJoin() bool {
	return f.needsData() && len(f.running()) == 1 && f.running()[0].Admits(peerports.Scan{f.here()})
}

// canJoinDoubtfulMember is for two nodes that may both have lost their data. Once joined, they look like a cluster that works.
func (f fault) canJoinDoubtfulMember() bool {
	return f.canJoin() && f.Own.IsEmpty && f.running()[0].MayHaveStartedEmpty()
}

func (f fault) cannotJoinYet() bool { return f.needsData() && len(f.running()) == 1 }

// seesNoCluster reports whether no peer runs, as opposed to one that cannot be asked.
func (f fault) seesNoCluster() bool {
	return f.needsData() && !f.HasQuorum && len(f.Scan.Elsewhere().In(peerports.Runs, peerports.Unclear)) == 0
}

// isShutOut reports whether the cluster serves its clients, and no connection gets through to its peer ports.
func (f fault) isShutOut() bool {
	return f.needsData() && f.HasQuorum && len(f.running()) == 0 && f.Scan.Elsewhere().In(peerports.Off) != nil
}

func (f fault) openPeerPort() hint.Alternatives {
	return hint.Only(distro.ToOpenPeerPort(f.Scan.Elsewhere().In(peerports.Off)[0].URL))
}

func (f fault) joinOnly() hint.Alternatives {
	steps := f.join(f.running()[0], peerports.Side{Nodes: peerports.Scan{f.here()}})
	switch mounted := "check that the disk of " + f.Node.DataDir + " is mounted, because it has no data"; {
	case f.Own.IsEmpty && f.Node.Operable():
		steps[len(steps)-1].Why = mounted + "; then join the cluster again"
	case f.Own.IsEmpty:
		steps = append(hint.Prose(mounted), steps...)
	}
	return hint.Only(slices.Concat(f.Own.BeforeJoin, steps)...)
}

func (f fault) joinOrRestore() hint.Alternatives {
	single := f.running()[0].Nodes.Place().String()
	restore := f.Own.LastResort
	if len(f.Scan.Elsewhere().Failed()) > 0 {
		look := hint.Step{Why: `a node that is down may still have the data; to use that, see "Quorum is lost" in`, Command: guideCommand}
		restore = slices.Concat(hint.Steps{look}, restore)
	}
	if f.running()[0].IsEmpty() {
		return hint.Alternatives{
			Usual:    hint.Alternative{If: distro.ClusterHadData, Steps: restore},
			Other:    hint.Alternative{If: distro.ClusterIsNew, Steps: f.joinOnly().Usual.Steps},
			IsChoice: true,
		}
	}
	return hint.Alternatives{
		Usual: hint.Alternative{If: distro.StartedWithData(single), Steps: f.joinOnly().Usual.Steps},
		Other: hint.Alternative{If: distro.StartedEmpty(single), Steps: restore},
	}
}

func (f fault) repairClusterFirst() hint.Alternatives { return hint.Only(toRepair(f.running()[0])) }

func toRepair(s peerports.Side) hint.Step {
	return hint.Step{Where: peerports.PlaceOf(s.Newest().Peer), Why: "repair that cluster, which cannot take in another node now", Command: healthCommand}
}

func (f fault) findDataOrRestore() hint.Alternatives {
	alternatives := hint.Alternatives{
		Usual: hint.Alternative{If: distro.OthersHaveData, Steps: f.visitOthers()},
		Other: hint.Alternative{If: distro.AllDataIsLost, Steps: f.Own.LastResort},
	}
	if !f.Own.IsEmpty {
		alternatives.Other = hint.Alternative{If: distro.OnlyThisNodeHasData, Steps: hint.Steps{{Why: `keep it, and see "Quorum is lost" in`, Command: guideCommand}}}
	}
	if alternatives.Usual.Steps == nil { // the settings of a first node name only itself
		join := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "join it through the client URL of a member", Command: distro.RejoinCommand + " --endpoints URL"}}
		if !f.Node.Operable() {
			join = f.Node.ToReplace("this node")
		}
		alternatives.Usual, alternatives.IsChoice = hint.Alternative{If: distro.ClusterRunsElsewhere, Steps: slices.Concat(f.Own.BeforeJoin, join)}, true
	}
	return alternatives
}

// visitOthers returns the steps that lead to the known nodes on which no etcd answers.
func (p Overview) visitOthers() (steps hint.Steps) {
	others := p.Scan.Elsewhere().Where(func(seen peerports.Observation) bool { return seen.Tie != peerports.Caller })
	if up := others.In(peerports.Stopped, peerports.Hangs); up != nil {
		steps = hint.Steps{p.toStart(up.Place(), "find out why etcd is down")}
	}
	if off := others.In(peerports.Off); off != nil {
		steps = slices.Insert(steps, 0, toReach(off.Place().String(), off[0].Peer))
	}
	return steps
}

// join returns the steps that take the nodes of some sides into the one that is kept. Their etcd must not answer any more.
func (p Overview) join(kept peerports.Side, joining ...peerports.Side) (steps hint.Steps) {
	if !p.Node.Operable() {
		return p.toJoinByHand(kept, nodesOf(joining))
	}
	// A former member that is down matters only after --force-new-cluster, or while a cluster that ran is given up.
	wasForced := len(kept.Members()) == 1 && kept.Cluster() == p.Own.Data.Cluster
	if wasForced || slices.ContainsFunc(joining, func(s peerports.Side) bool { return !s.HasThisNode() || !p.Own.NeedsData }) {
		steps = p.keepFormerStopped(kept.Members())
	}
	if single := kept.Newest(); single.ListsDefaultURL() && !peerports.IsLoopback(single.URL) {
		steps = append(steps, toListURL(single))
	}
	for _, side := range joining {
		step := hint.Step{Where: p.placeOf(side.Nodes), Why: "set the old data aside, and join " + kept.Nodes.Place().String(), Command: p.rejoinCommand(kept, side)}
		steps = append(steps, step)
	}
	return steps
}

// placeOf names this node as such if it is the only one.
func (p Overview) placeOf(nodes peerports.Scan) hint.Place {
	if len(nodes.Elsewhere()) == 0 {
		return hint.On(hint.ThisNode)
	}
	return nodes.Place()
}

// rejoinCommand names a member if the joining nodes may know none.
func (p Overview) rejoinCommand(kept, joining peerports.Side) string {
	known := joining.Members()
	if len(joining.Nodes.Elsewhere()) == 0 {
		known = p.Past.Peers
	}
	command := []string{"etcdkit", "node", "rejoin"}
	if !slices.ContainsFunc(kept.Nodes, func(seen peerports.Observation) bool { return seen.IsAmong(known) }) {
		command = append(command, "--endpoints", endpointOf(kept))
	}
	if p.needsForce(kept, joining) {
		command = append(command, "--force")
	}
	return hint.ShellLine(command...)
}

// needsForce reports whether a rejoin must override its refusal of a cluster that lacks the keys of its node.
//
// It does for the keys of a new control plane, which an empty member that runs can get at any moment, and if the operator
// chooses the cluster that has come further. A restore raises the revision, so that says nothing about a restored cluster.
func (p Overview) needsForce(kept, joining peerports.Side) bool {
	runs, revision := joining.Nodes[0].State == peerports.Runs, joining.Revision()
	hasNewKeys := joining.HasThisNode() && p.stored().IsEmpty() && p.stored().Revision() > 1
	isBehind := joining.MayHaveStartedEmpty() && 1 < revision && revision < kept.Revision() && !kept.HasReplaced(joining)
	return (runs && joining.IsEmpty()) || hasNewKeys || isBehind
}

// endpointOf returns a client URL at which other nodes reach the cluster, or a placeholder.
func endpointOf(s peerports.Side) string {
	for _, seen := range slices.Concat(s.Serving(), s.Nodes) {
		if url := seen.Endpoint(); url != "" {
			return url
		}
	}
	return "URL"
}

// toListURL returns the step after a restore without flags. A new member would look for this one on its own machine.
//
// A command that begins with a flag does not get the connection flags of the check, which may lead to another cluster.
func toListURL(single peerports.Observation) hint.Step {
	return hint.Step{
		Where: peerports.PlaceOf(single.Peer), Why: "correct the peer URL in its member list, which is etcd's default",
		Command: hint.ShellLine("etcdkit", "--expect-cluster-id", output.ID(single.Cluster), "member", "update", output.ID(single.Self().ID), "--peer-urls", single.URL),
	}
}

// keepFormerStopped returns the step for the nodes that are not among some members, and whose etcd is down. They may be in
// a crash loop. Together they can revive an old cluster, and one is enough to interrupt a rejoin.
func (p Overview) keepFormerStopped(members []peerports.Peer) hint.Steps {
	running := p.Scan.In(peerports.Runs)
	former := p.Scan.Elsewhere().In(peerports.Stopped).Where(func(seen peerports.Observation) bool {
		isOldPort := slices.ContainsFunc(running, func(other peerports.Observation) bool { return other.Host() == seen.Host() })
		return seen.Tie != peerports.Caller && !seen.IsAmong(members) && !isOldPort
	})
	if former == nil {
		return nil
	}
	return hint.Steps{{Where: former.Place(), Why: "keep etcd stopped, if that former member still has it", Command: p.Node.Advice.Stop}}
}
