package advice

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Advice is the one list of steps for a fault.
type Advice struct {
	Row          string // of the table
	Fault        problem.Fault
	Alternatives hint.Alternatives
	// Members are the IDs of the members on other nodes whose absence the steps deal with.
	Members []string
	// CoversThisNode means that the steps replace those of this node's own diagnosis.
	CoversThisNode bool
}

// A fault is what one row has to end. With quorum, each absent member is a fault of its own, because it can be repaired
// alone. Without, they are one fault together. If none is absent, only the cluster as a whole can have a fault.
type fault struct {
	Overview
	absent members
}

type row struct {
	name         string
	applies      func(fault) bool
	alternatives func(fault) hint.Alternatives
}

// table returns the rows. The first one that applies to a fault gives its advice.
func table() []row {
	return []row{
		{"this node is not prepared", fault.isUnprepared, fault.prepare},

		// The nodes do not agree on who they are. See copy.go and split.go.
		{"etcd has started with its defaults", func(f fault) bool { return f.HasDefaults }, fault.keepOneOfDefaults},
		{"this node has a copy", fault.canEndCopy, fault.endCopy},
		{"another node has run a copy", fault.canVisitCopy, fault.visitCopy},
		{"only one cluster has data", fault.hasOneSideWithData, fault.keepData},
		{"a restore has replaced a cluster", fault.hasRestoredSide, fault.keepRestored},
		{"there are two clusters", fault.hasTwoHistories, fault.chooseSide},
		{"this node was restored alone", fault.isRestoredAlone, fault.visitOrKeepRestore},
		{"a rare state", fault.isConfused, fault.describe},

		// This node needs the data of its cluster. See join.go.
		{"this node can join a single member", fault.canJoinDoubtfulMember, fault.joinOrRestore},
		{"this node can join", fault.canJoin, fault.joinOnly},
		{"the peer ports are closed to this node", fault.isShutOut, fault.openPeerPort},
		{"no cluster runs", fault.seesNoCluster, fault.findDataOrRestore},

		// Members are absent. See absent.go.
		{"no quorum, and this node has stopped", func(f fault) bool { return f.isTooFew() && f.Own.Restart != nil }, fault.startHereOrRestore},
		{"no quorum here, and other members hang", func(f fault) bool { return f.isTooFew() && f.mayBeCutOff() }, fault.visitHanging},
		{"no quorum", fault.isTooFew, fault.startOthersOrRestore},
		{"the cluster has no room for this node", fault.cannotJoinYet, fault.repairClusterFirst},
		{"a member has never started", func(f fault) bool { return f.isOther(peerports.Stopped, peerports.Off) && f.absent[0].hasNeverStarted }, fault.startOrRemove},
		{"a member has stopped", func(f fault) bool { return f.isOther(peerports.Stopped) }, fault.visitOrForget},
		{"a machine is off", func(f fault) bool { return f.isOther(peerports.Off) }, fault.turnOnOrForget},
		{"a voter is lacking", fault.lacksAVoter, fault.addVoter},
	}
}

// Advise returns the advice for each fault that has a row. Another one has a cause that other checks explain.
func Advise(p Overview) (all []Advice) {
	rows := table()
	for _, f := range faultsIn(p) {
		at := slices.IndexFunc(rows, func(r row) bool { return r.applies(f) })
		if at < 0 {
			continue
		}
		advice := Advice{Row: rows[at].name, Fault: f.kind(), Alternatives: rows[at].alternatives(f)}
		if f.isDamagedWithoutQuorum() { // its files may have writes that the voters which run lack
			advice.Alternatives = advice.Alternatives.After(f.Own.Rescue...)
		}
		advice.CoversThisNode = f.needsData() || f.isDamagedWithoutQuorum() || (f.Own.Restart != nil && (!f.HasQuorum || advice.Fault == problem.Split))
		for _, m := range f.absent.elsewhere() {
			advice.Members = append(advice.Members, m.id)
		}
		all = append(all, advice)
	}
	return all
}

func faultsIn(p Overview) (all []fault) {
	absent := p.members().absent()
	if !p.HasQuorum || len(absent) == 0 || p.isConfused() {
		return []fault{{p, absent}}
	}
	for _, m := range absent {
		all = append(all, fault{p, members{m}})
	}
	return all
}

// kind returns the fault as problem.Table knows it.
func (f fault) kind() problem.Fault {
	switch {
	case f.isConfused() || f.isRestoredAlone():
		return problem.Split
	case !f.HasQuorum:
		return problem.NoQuorum
	case len(f.absent.elsewhere()) > 0:
		return problem.MemberAbsent
	case f.needsData():
		return problem.NodeIsOut
	}
	return problem.VoterLacking
}

// isConfused reports whether there are several clusters, or a copy of a member's data. The member list of one cluster is
// no guide then.
func (p Overview) isConfused() bool {
	return p.IsSplit() || p.Own.Holding.Owner != nil || p.CopyOn != "" || p.HasDefaults
}

// isUnprepared reports whether the advice would have a node command, which would refuse here.
func (f fault) isUnprepared() bool {
	return f.Own.Preparation.Usual.Steps != nil && (f.isConfused() || f.needsData() || f.isTooFew())
}

func (f fault) prepare() hint.Alternatives { return f.Own.Preparation }

const (
	healthCommand = "etcdkit health"
	guideCommand  = "etcdkit help recovery"
)

func checkAgain() hint.Step {
	return hint.Step{Where: hint.On(hint.ThisNode), Why: "check again", Command: healthCommand}
}
