package distro

import (
	"slices"

	"github.com/etcdkit/etcdkit/internal/etcd"
)

// Past is what a node has known of its clusters, also of those that it has left. Package ondisk collects it.
type Past struct {
	Peers      []etcd.RosterMember // the other members
	Names      []string            // of all members
	ClusterIDs []uint64
	// Restored is the ID of the cluster that the node has made with its last restore or rebuild. It is 0 after a rejoin.
	Restored uint64
}

// Recognizes reports whether a cluster has to do with the node that has this past and these peer URLs: it lists the
// node, or it has a member name or an ID that the node has known. The ID alone is not enough, because each restore
// makes a new one. An address is no evidence, because it may belong to another machine by now.
func (p Past) Recognizes(cluster etcd.Roster, ownURLs []string) bool {
	hasKnownName := func(m etcd.RosterMember) bool { return m.Name != "" && slices.Contains(p.Names, m.Name) }
	return cluster.Lists(ownURLs) || slices.ContainsFunc(cluster.Members, hasKnownName) || slices.Contains(p.ClusterIDs, cluster.Cluster)
}
