// Package recovery finds out which clusters run on the nodes that this host knows, and decides how they become one that
// works.
//
// It has the only code that asks peer ports who runs there. The result is a Survey, which is a plain value. The guards in
// guards.go are pure functions of it, and both the node commands and the advice use them. A Picture adds what the members
// have answered and what this node has. The table in table.go turns it into advice. The files in testdata are the
// specification: each has a state, and its complete advice on a good node and on the broken one.
//
// The advice follows four rules:
//
//   - It gives only the next step, because the next check gives the one after it. A procedure that must not be left
//     halfway is printed whole.
//   - What a node can find out is no condition: if a machine is up, the operator is sent there. A condition is what only a
//     person knows, such as that a machine is gone, or which data to keep.
//   - The way that loses least comes first, and there is at most one other.
//   - A rare state gets no plan, but a line for each node. Do not add a row for it.
package recovery

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// A Picture is what a host knows of the nodes.
type Picture struct {
	Node   distro.Node // the zero value on a host that is not one of them
	Past   distro.Past
	Survey Survey // of all known nodes, and of this one

	// Listed are the members of the cluster that was checked. It is nil unless the check knows whether they have quorum.
	Listed    []Peer
	HasQuorum bool
	// Applied has the last applied entry of each member that the check has found running, by its ID; 0 if that is unknown.
	Applied map[uint64]uint64
	// CopyOn is another node that seems to have run with a copy of a member's data, or "".
	CopyOn string
	// HasDefaults means that the member of this node has begun a cluster of its own, before it had any settings.
	HasDefaults bool

	Own ThisNode
	// NewerBackup is nil unless the latest backup has writes that all members lack that answer.
	NewerBackup *Backup
}

// ThisNode is what the files of this node show, with the steps that its diagnosis has for them.
type ThisNode struct {
	Data    Data // read only if its member is silent, or answers as another
	Holding Holding
	IsEmpty bool
	IsHeld  bool // etcd is kept from starting, as by "node stop"

	// NeedsData means that no repair on this node lets it serve with the data that it has.
	NeedsData bool
	// BeforeJoin comes before it gives up that data, and LastResort is for when no member has any.
	BeforeJoin, LastResort hint.Steps
	// Start starts etcd with that data.
	Start hint.Steps
	// Restart repairs and starts an etcd that has stopped. It is nil if that runs, or needs more.
	Restart hint.Steps
	// Preparation is what this node must repair before the node commands accept it, or before its data counts.
	Preparation hint.Ways
}

// A Backup is one that a restore can use.
type Backup struct {
	Time        time.Time
	Arguments   []string   // of "node restore"
	Preparation hint.Steps // such as to fetch its key
	Refusal     string     // says when the restore refuses; it continues a sentence, or is ""
}

// A member is an entry of the member list.
type member struct {
	listed  *Peer
	id      string // as the commands take it
	node    string // the name by which advice and --lost know its node
	state   State
	applied uint64

	isOwn, isLearner, hasNeverStarted bool
	hasNameOfCopy                     bool
}

// members is a part of the member list, sorted by the names of the nodes.
type members []member

func (p Picture) members() (all members) {
	for i, m := range p.Listed {
		applied, runs := p.Applied[m.ID]
		one := member{
			listed: &p.Listed[i], id: output.ID(m.ID), node: oneLine(m.Node(p.Listed)), state: p.Survey.at(m).State, applied: applied,
			isOwn: m.IsAt(p.Node.PeerURLs), isLearner: m.Learner, hasNeverStarted: m.Name == "", hasNameOfCopy: m.HasNameOfCopy(p.Listed),
		}
		switch {
		case one.isOwn && p.Own.NeedsData: // although it may be caught between a start and a crash
			one.state = Stopped
		case runs && !one.hasNameOfCopy: // otherwise the copy may have answered
			one.state = Runs
		case one.isOwn && one.state == Off: // this node has lost its address, which its diagnosis explains
			one.state = Unclear
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.node, b.node) })
	return all
}

func (all members) where(holds func(member) bool) members {
	return slices.DeleteFunc(slices.Clone(all), func(m member) bool { return !holds(m) })
}

func (all members) in(states ...State) members {
	return all.where(func(m member) bool { return slices.Contains(states, m.state) })
}

func (all members) voters() members { return all.where(func(m member) bool { return !m.isLearner }) }

func (all members) elsewhere() members { return all.where(func(m member) bool { return !m.isOwn }) }

func (all members) absent() members { return all.where(func(m member) bool { return m.state != Runs }) }

func (all members) nodes() (names []string) {
	for _, m := range all {
		names = append(names, m.node)
	}
	return slices.Compact(names)
}

func (all members) place() hint.Place { return hint.OnNodes(all.nodes()...) }

// neededForQuorum returns how many more voters must run.
func (p Picture) neededForQuorum() int {
	voters := p.members().voters()
	return len(voters)/2 + 1 - len(voters.in(Runs))
}

// here returns the sighting of this node.
func (p Picture) here() Sighting { return p.Survey.at(Peer{PeerURLs: p.Node.PeerURLs}) }

// running returns the clusters that run. It leaves out this node if that cannot serve with its data.
func (p Picture) running() []Side {
	if p.Own.NeedsData || p.Own.Holding.Owner != nil {
		return p.Survey.Elsewhere().Sides()
	}
	return p.Survey.Sides()
}

// IsSplit reports whether the survey has found several clusters.
func (p Picture) IsSplit() bool { return len(p.sides()) > 1 }

// sides returns the clusters between which the operator may have to choose: those that run, and that of this node's data
// if that differs from them.
func (p Picture) sides() []Side {
	sides, own := p.running(), p.Own
	isKept := func(s Side) bool { return s.Cluster() == own.Data.Cluster }
	isApart := own.Holding.HasOwnHistory || (own.Holding.Foreign != nil && !slices.ContainsFunc(sides, isKept))
	if !own.NeedsData || own.IsEmpty || own.Holding.Owner != nil || !isApart {
		return sides
	}
	stored := p.here()
	stored.Roster, stored.Status, stored.Err = own.Data.Roster, own.Data.Status, nil
	stored.IsWaiting = true
	return append(sides, Side{Survey{stored}})
}
