package diagnosis

import (
	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file is for a member that cannot simply be started. Its steps know nothing of the other nodes. Where the node
// commands work, package recovery has steps that do, and gets from here what only this node can add.

// ForPicture adds the diagnosis to what the files of this node show.
func (f Facts) ForPicture(own recovery.ThisNode, r Result) recovery.ThisNode {
	own.IsEmpty, own.Preparation, own.Start, own.LastResort = f.Data.IsEmpty, hint.Only(f.preparation()...), f.startAsItIs("on this node, "), f.lastResort()
	if f.lacksDisk() {
		own.Preparation = f.toMount()
		return own
	}
	own.NeedsData, own.BeforeJoin = r.NeedsData, r.BeforeJoin
	if !r.NeedsData && f.isStopped && f.Holding.IsOwn() && r.Advice.IsPlain() {
		own.Restart = r.Advice.Usual.Steps
	}
	return own
}

// toJoin returns the steps for a member that gives up its data.
func (f Facts) toJoin() hint.Steps { return f.Node.ToReplace("this node") }

// withoutData returns the ways forward for a node that has only settings. Members without data look like new ones, also
// when all of them have lost it.
func (f Facts) withoutData() hint.Steps {
	steps := hint.Steps{{If: "the disk with its data is not mounted", Why: "mount it, and check again"}}
	return steps.Or(f.orRestore(f.toJoin())...).Or(f.startWithoutData()...)
}

// orRestore adds a restore to the steps for a member that has no data, unless its cluster is known to work.
func (f Facts) orRestore(steps hint.Steps) hint.Steps {
	if !f.Data.IsEmpty {
		return steps
	}
	if steps[0].If == "" {
		steps = steps.If(distro.OthersHaveData)
	}
	if f.HasQuorum {
		return steps
	}
	return steps.Or(f.restoreFrom(f.Backups.Latest)...)
}

// lastResort returns the steps for a cluster of which no member has data. Without backups, it may be a new one.
func (f Facts) lastResort() hint.Steps {
	steps := f.restoreFrom(f.Backups.Latest).If("")
	if f.Backups.Repository == "" {
		steps = append(steps, f.startWithoutData()...)
	}
	return steps
}

// copiedData is critical, because it explains whatever else is wrong with the members.
func (f Facts) copiedData() []health.Problem {
	if f.Holding.Owner == nil {
		return nil
	}
	stop := hint.Step{Where: hint.On(hint.ThisNode), Why: "stop etcd, which runs as that member", Command: f.Node.Advice.Stop}
	return advise(health.Critical, problem.CopiedData, hint.Steps{stop, checkAgain()}, "%s", f.Holding.Evidence)
}

func checkAgain() hint.Step {
	return hint.Step{Where: hint.On(hint.ThisNode), Why: "check again", Command: "etcdkit health"}
}

// preparation returns what this node must repair before the node commands accept it, or nil.
func (f Facts) preparation() (repairs hint.Steps) {
	if !f.Node.Operable() {
		return nil
	}
	if forced := f.forcedCluster(); forced != nil {
		repairs = hint.Steps{{Why: "first remove force-new-cluster" + inSettings(f.Node), Command: forced[0].Advice.Usual.Steps[0].Command}}
	}
	if copies := f.Drift.copies; len(copies) > 0 {
		repairs = append(repairs, distro.MoveCopies(copies))
	}
	if fault := f.kubeletFault(); fault != nil {
		repairs = append(repairs, fault[0].Advice.Usual.Steps[0])
	}
	if f.isKubeletStopped || f.Drift.kubelet.isInactive {
		if isHeld := f.isStopped && f.IsHeld; f.mustNotStart() && !isHeld {
			repairs = append(repairs, hint.Step{Why: "keep etcd from starting as it is", Command: f.Node.Advice.Stop})
		}
		repairs = append(repairs, hint.Step{Why: "start the kubelet, which does not run", Command: "systemctl start kubelet"})
	}
	if repairs == nil {
		return nil
	}
	return append(repairs, checkAgain())
}

// mustNotStart reports whether a start of etcd would fail, or make a second cluster.
func (f Facts) mustNotStart() bool { return f.Data.IsEmpty || !f.Holding.IsOwn() }

// needsDataAfter reports whether a cause leaves the member without data that its cluster accepts.
func (f Facts) needsDataAfter(c Cause) (needsData bool, beforeJoin hint.Steps) {
	if c.Messages == nil {
		return false, nil
	}
	switch c.Messages[0] {
	case etcdlog.MemberRemoved, "has already been bootstrapped", "Was the raft log corrupted, truncated, or lost?":
		return true, nil
	case "error validating peerURLs", "cannot fetch cluster info from peer urls":
		return f.Node.Operable(), nil
	case "found data inconsistency with peers":
		return true, c.nextOn(f)[:1]
	}
	return false, nil
}
