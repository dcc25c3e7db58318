package diagnosis

import (
	"slices"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/problem"
)

// Owner is the member whose data a node has copied. While the copy ran, the cluster took it for that member.
type Owner struct {
	Node string
	// Repair undoes what the copy has done to that member, under a condition about its node. It is nil if nothing is
	// left to undo.
	Repair hint.Steps
	// Answers means that an etcd runs on its node. That may be another copy, whose vote does not count.
	Answers bool
	// RunsOtherCluster means that its node no longer has that member, so that the repair would change nothing.
	RunsOtherCluster bool
}

// copiedData is critical, because it explains whatever else is wrong with the members.
func (f Facts) copiedData() []health.Problem {
	if f.Standing.Data != CopiedData {
		return nil
	}
	return advise(health.Critical, problem.CopiedData, f.stepsFromStanding(), "%s", f.Standing.Evidence)
}

// withCopiedData ends the copy before anything else, because two processes that vote as one member break the rules of raft.
//
// A peer port does not say which member serves it, so the peers that answer may be copies, too. If the check has found
// other members but no quorum, that counts for more than their number.
//
// If the node of the owner has lost its data, the copy is all that is left of that member. No row repairs that.
func (f Facts) withCopiedData() hint.Steps {
	if f.Standing.Peers == JoinableCluster && f.HasPeers && !f.HasQuorum {
		f.Standing.Peers = TroubledCluster
	}
	if f.isHeld() {
		return f.afterCopyHasEnded()
	}
	return f.toEndCopy()
}

// toEndCopy stops the copy, unless that may give up a quorum which the owner cannot bring back.
func (f Facts) toEndCopy() hint.Steps {
	owner, canJoin := f.Standing.Owner, f.Standing.Peers == JoinableCluster
	stop := hint.Steps{{Where: hint.On(hint.ThisNode), Why: "stop etcd, which runs as the member of " + owner.Node, Command: f.Node.Advice.Stop}, checkAgain()}
	mayCountOtherCopy := owner.Answers && f.HasPeers
	quorumMayNeedCopy := f.HasQuorum && (!canJoin || mayCountOtherCopy)
	switch {
	case !quorumMayNeedCopy:
		return stop
	case owner.RunsOtherCluster && !canJoin:
		return distro.UnknownWayForward()
	}
	return stop.If(distro.HasItsData(owner.Node)).Or(distro.UnknownWayForward()...)
}

// afterCopyHasEnded repairs the owner, and then lets this node join.
//
// Other clusters know nothing of the copy. If this node cannot join them, only a node of its own cluster can advise.
func (f Facts) afterCopyHasEnded() hint.Steps {
	owner, canJoin := f.Standing.Owner, f.Standing.Peers == JoinableCluster
	repair := append(slices.Clone(owner.Repair), checkAgain())
	hasNothingToRepair := owner.Repair == nil || owner.RunsOtherCluster
	switch {
	case f.Standing.IsBesideOtherCluster && !f.Standing.OwnClusterRuns && !canJoin:
		return distro.UnknownWayForward()
	case hasNothingToRepair && canJoin && f.Standing.AreOneMember:
		return f.unlessPeerIsEmpty(f.toJoin()).Or(distro.UnknownWayForward()...)
	case hasNothingToRepair, f.Standing.Peers == NoCluster:
		return f.toJoin()
	case canJoin:
		askOwner := hint.Step{If: distro.WasNotReset(owner.Node), Where: hint.OnNodes(owner.Node), Why: "repair that node first", Command: healthCommand}
		return f.Node.OncePeersArePrepared(repair.Or(askOwner).Or(f.toJoin()...))
	}
	return f.Node.OncePeersArePrepared(repair.Or(distro.UnknownWayForward()...))
}
