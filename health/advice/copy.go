package advice

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file has the rows for a node that has a copy of the data of another member, the owner.
//
// Two processes that vote as one member break the rules of raft, so the copy ends first. While it ran, it has published
// its own name and client URLs for the owner, and no node can join until the owner has published its own again. It has
// also confirmed entries in the owner's place, and the owner ends when a leader counts on those.

// canEndCopy reports whether the cluster of the copy has a quorum without it, at least once the owner runs.
func (f fault) canEndCopy() bool {
	owner := f.Own.Holding.Owner
	if owner == nil || len(f.running()) != 1 {
		return false
	}
	side := f.running()[0]
	hasMoreData := side.IsEmpty() && !f.stored().IsEmpty() // a first node that starts empty has the same ID
	if side.Cluster() != f.Own.Data.Cluster || side.Nodes.MayHaveCopy() || hasMoreData {
		return false
	}
	voters, running := side.Voting(nil)
	switch f.Scan.At(*owner).State {
	case peerports.Runs:
		return peerports.IsMajority(running, voters) && side.HasQuorum()
	case peerports.Stopped:
		return peerports.IsMajority(running+1, voters)
	default:
		return false
	}
}

func (f fault) endCopy() hint.Alternatives {
	side, owner := f.running()[0], *f.Own.Holding.Owner
	var stop hint.Steps
	if !f.Own.IsHeld {
		stop = hint.Steps{{Where: hint.On(hint.ThisNode), Why: "keep etcd stopped, because it has the data of another member", Command: f.Node.Advice.Stop}}
	}
	voters, running := side.Voting(nil)
	hasNameOfCopy := slices.ContainsFunc(side.Members(), func(m peerports.Peer) bool { return m.ID == owner.ID && m.Name == f.Node.MemberName })
	switch {
	case !peerports.IsMajority(running, voters): // the quorum rests on the copy, so the owner has to take its place at once
		restart := hint.Step{Where: peerports.PlaceOf(owner), Why: "start etcd again", Command: distro.RestartCommand}
		return hint.Alternatives{
			Usual: hint.Alternative{If: distro.HasItsData(peerports.OneLine(owner.Name)), Steps: append(stop, restart, checkAgain())},
			Other: hint.Alternative{If: distro.HasLostItsData(peerports.OneLine(owner.Name)), Steps: f.describe().Usual.Steps[1:]},
		}
	case stop != nil:
		return hint.Only(append(stop, checkAgain())...)
	case hasNameOfCopy && f.Scan.At(owner).State == peerports.Runs:
		return hint.Only(append(distro.PublishAgain(peerports.OneLine(owner.Name)), checkAgain())...)
	case hasNameOfCopy: // the leader that counts on those entries is still there
		return hint.Only(append(distro.Rejoin(peerports.PlaceOf(owner)), checkAgain())...)
	case !side.Admits(peerports.Scan{f.here()}):
		return hint.Only(toRepair(side))
	}
	return hint.Only(f.join(side, peerports.Side{Nodes: peerports.Scan{f.here()}})...)
}

// canVisitCopy reports whether the node of a copy is up. Only there can a copy be told from wrong settings.
func (f fault) canVisitCopy() bool {
	isOff := func(seen peerports.Observation) bool {
		return seen.State == peerports.Off && (seen.Name == f.CopyOn || seen.Host() == f.CopyOn)
	}
	return f.CopyOn != "" && f.Own.Holding.Owner == nil && !f.IsSplit() && !slices.ContainsFunc(f.Scan, isOff)
}

func (f fault) visitCopy() hint.Alternatives {
	alternatives := hint.Only(distro.CheckWhoseData(f.CopyOn))
	if owners := f.members().in(peerports.Runs).where(func(m member) bool { return m.hasNameOfCopy }); len(owners) > 0 && f.HasQuorum && f.Node.Operable() {
		alternatives.Usual.If = distro.WasNotReset(f.CopyOn)
		alternatives.Other = hint.Alternative{If: distro.WasReset(f.CopyOn), Steps: distro.PublishAgain(owners[0].node)}
	}
	return alternatives
}
