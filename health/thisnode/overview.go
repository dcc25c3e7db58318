package thisnode

import (
	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// This file gives the table of package advice what only the files of this node show.

// ForOverview adds the diagnosis to what the files of this node show.
func (f Facts) ForOverview(own advice.ThisNode, r Result) advice.ThisNode {
	own.IsEmpty, own.Preparation, own.Start, own.LastResort = f.Data.IsEmpty, hint.Only(f.preparation()...), f.startAsItIs("on this node, "), f.lastResort()
	if alternatives, isNeeded := f.toStorage(); isNeeded {
		own.Preparation = alternatives
		return own
	}
	own.NeedsData, own.BeforeJoin = r.NeedsData, r.BeforeJoin
	if !f.Data.MayLackOnlyRoom {
		own.Rescue = hint.Text(f.Data.Rescue).Usual.Steps
	}
	if !r.NeedsData && f.isStopped && f.Holding.IsOwn() && r.Advice.IsPlain() {
		own.Restart = r.Advice.Usual.Steps
	}
	return own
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
