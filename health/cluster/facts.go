package cluster

import (
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Facts is the gathered evidence, before any judgement.
type Facts struct {
	Time    time.Time     `json:"time"`
	Cluster Cluster       `json:"cluster"`
	Members []Member      `json:"members"`
	Gaps    []problem.Gap `json:"gaps"`

	FirstCluster  *FirstCluster `json:"-"` // nil until a check has read a member list
	OtherClusters []OtherAnswer `json:"-"` // answers of other clusters at endpoints of no known member
	Local         Local         `json:"-"`

	FormerPeers peerports.Scan `json:"-"` // the peers that this node has known, and that its cluster does not list
	Past        distro.Past    `json:"-"` // read only with FormerPeers
	Replaces    []string       `json:"-"` // IDs of the clusters that a restore has replaced with this one; read only in a split
	IsNew       bool           `json:"-"` // it has only what a new control plane writes; read only in a split
	Diverged    *Divergence    `json:"-"` // nil unless the revisions prove different data
}

// Cluster is the state of the cluster as a whole.
type Cluster struct {
	ID        uint64  `json:"id"`
	IDHex     string  `json:"idHex"`
	Leader    string  `json:"leader"` // label of the leader, "" without one
	Voters    int     `json:"voters"`
	Learners  int     `json:"learners"`
	Answering int     `json:"answering"` // voters that answered
	Alive     int     `json:"alive"`     // voters that serve a linearizable read and know the leader
	Quorum    int     `json:"quorum"`
	CanLose   int     `json:"canLose"` // number of further voter failures that the cluster tolerates
	Hash      *Hashes `json:"hash,omitempty"`
	// Replacing are the member replacements in progress.
	Replacing []Replacement `json:"replacing,omitempty"`
}

// Roster returns the member list.
func (f Facts) Roster() etcd.Roster {
	r := etcd.Roster{Cluster: f.Cluster.ID}
	for _, m := range f.Listed() {
		r.Members = append(r.Members, m.InRoster())
	}
	return r
}

// Listed returns the members in the member list, without endpoints that belong to no member.
func (f Facts) Listed() []Member {
	return slices.DeleteFunc(slices.Clone(f.Members), func(m Member) bool { return !m.Listed })
}

// HasList reports whether a member has returned the member list in this check.
func (c Cluster) HasList() bool { return c.ID != 0 }
