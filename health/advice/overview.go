package advice

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
)

// An Overview is what a host knows of the nodes.
type Overview struct {
	Node distro.Node // the zero value on a host that is not one of them
	Past distro.Past
	Scan peerports.Scan // of all known nodes, and of this one

	// Listed are the members of the cluster that was checked. It is nil unless the check knows whether they have quorum.
	Listed    []peerports.Peer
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
	Data    peerports.Data // read only if its member is silent, or answers as another
	Holding peerports.Holding
	IsEmpty bool
	IsHeld  bool // etcd is kept from starting, as by "node stop"
	// Rescue keeps and recovers files with which etcd cannot start. It is nil unless they are damaged.
	Rescue hint.Steps

	// NeedsData means that no repair on this node lets it serve with the data that it has.
	NeedsData bool
	// BeforeJoin comes before it gives up that data, and LastResort is for when no member has any.
	BeforeJoin, LastResort hint.Steps
	// Start starts etcd with that data.
	Start hint.Steps
	// Restart repairs and starts an etcd that has stopped. It is nil if that runs, or needs more.
	Restart hint.Steps
	// Preparation is what this node must repair before the node commands accept it, or before its data counts.
	Preparation hint.Alternatives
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
	listed  *peerports.Peer
	id      string // as the commands take it
	node    string // the name by which advice and --lost know its node
	state   peerports.State
	applied uint64

	isOwn, isLearner, hasNeverStarted bool
	hasNameOfCopy                     bool
}

// members is a part of the member list, sorted by the names of the nodes.
type members []member

func (p Overview) members() (all members) {
	for i, m := range p.Listed {
		applied, runs := p.Applied[m.ID]
		one := member{
			listed: &p.Listed[i], id: output.ID(m.ID), node: peerports.OneLine(m.Node(p.Listed)), state: p.Scan.At(m).State, applied: applied,
			isOwn: m.IsAt(p.Node.PeerURLs), isLearner: m.Learner, hasNeverStarted: m.Name == "", hasNameOfCopy: m.HasNameOfCopy(p.Listed),
		}
		switch {
		case one.isOwn && p.Own.NeedsData: // although it may be caught between a start and a crash
			one.state = peerports.Stopped
		case runs && !one.hasNameOfCopy: // otherwise the copy may have answered
			one.state = peerports.Runs
		case one.isOwn && one.state == peerports.Off: // this node has lost its address, which its diagnosis explains
			one.state = peerports.Unclear
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.node, b.node) })
	return all
}

func (all members) where(holds func(member) bool) members {
	return slices.DeleteFunc(slices.Clone(all), func(m member) bool { return !holds(m) })
}

func (all members) in(states ...peerports.State) members {
	return all.where(func(m member) bool { return slices.Contains(states, m.state) })
}

func (all members) voters() members { return all.where(func(m member) bool { return !m.isLearner }) }

func (all members) elsewhere() members { return all.where(func(m member) bool { return !m.isOwn }) }

func (all members) absent() members {
	return all.where(func(m member) bool { return m.state != peerports.Runs })
}

func (all members) nodes() (names []string) {
	for _, m := range all {
		names = append(names, m.node)
	}
	return slices.Compact(names)
}

func (all members) place() hint.Place { return hint.OnNodes(all.nodes()...) }

// neededForQuorum returns how many more voters must run.
func (p Overview) neededForQuorum() int {
	voters := p.members().voters()
	return len(voters)/2 + 1 - len(voters.in(peerports.Runs))
}

// here returns the observation of this node.
func (p Overview) here() peerports.Observation {
	return p.Scan.At(peerports.Peer{PeerURLs: p.Node.PeerURLs})
}

// running returns the clusters that run. It leaves out this node if that cannot serve with its data.
func (p Overview) running() []peerports.Side {
	if p.Own.NeedsData || p.Own.Holding.Owner != nil {
		return p.Scan.Elsewhere().Sides()
	}
	return p.Scan.Sides()
}

// IsSplit reports whether the scan has found several clusters.
func (p Overview) IsSplit() bool { return len(p.sides()) > 1 }

// sides returns the clusters between which the operator may have to choose: those that run, and that of this node's data
// if that differs from them.
func (p Overview) sides() []peerports.Side {
	sides, own := p.running(), p.Own
	isKept := func(s peerports.Side) bool { return s.Cluster() == own.Data.Cluster }
	isApart := own.Holding.HasOwnHistory || (own.Holding.Foreign != nil && !slices.ContainsFunc(sides, isKept))
	hasOnlyData := sides != nil && withData(sides) == nil && p.stored().Revision() > 1 && !p.stored().IsEmpty()
	if !own.NeedsData || own.IsEmpty || own.Holding.Owner != nil || (!isApart && !hasOnlyData) {
		return sides
	}
	return append(sides, p.stored())
}

// stored returns the cluster that the files of this node show.
func (p Overview) stored() peerports.Side {
	stored := p.here()
	stored.Roster, stored.Status, stored.Err = p.Own.Data.Roster, p.Own.Data.Status, nil
	stored.IsWaiting = true
	return peerports.Side{Nodes: peerports.Scan{stored}}
}

// withData returns the indexes of the sides that are not known to be empty.
func withData(sides []peerports.Side) (indexes []int) {
	for i, side := range sides {
		if !side.IsEmpty() {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
