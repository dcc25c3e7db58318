package ondisk

import (
	"context"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/peerports"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// Past returns what the node has known. It leaves out the files that this user cannot read.
func (f Files) Past(ctx context.Context) distro.Past {
	past := f.KnownPeers(ctx, nil).Past
	past.Restored = restoredCluster(Records(f.Root))
	return past
}

// KnownPeers adds to the current peers those in the data of this node, in the data that it has set aside, in its
// settings, and in the records of its jobs. A restore leaves data that lists no other member, so the newest data alone
// would hide the old cluster.
//
// The current peers are the members of the node's cluster, and in a restore also those of the source.
func (f Files) KnownPeers(ctx context.Context, current []peerports.Peer) peerports.Known {
	members := slices.Clone(current)
	var clusterIDs []uint64
	if f.DataDir != "" {
		for _, dir := range f.Generations() {
			members = append(members, membersIn(ctx, dir)...)
			members = append(members, f.RecentMembers(ctx, dir)...)
			id, _ := wal.ClusterID(f.walOf(dir)) // damaged data tells less
			clusterIDs = append(clusterIDs, id)
		}
	}
	members = append(members, f.InitialPeers()...)
	for _, job := range Records(f.Root) {
		members = append(members, job.ownPeers()...)
		clusterIDs = append(clusterIDs, job.ClusterID)
	}
	return f.SortPeers(current, members, clusterIDs)
}

// SortPeers separates the current peers from the former ones among all members that this node has known.
func (f Files) SortPeers(current, members []peerports.Peer, clusterIDs []uint64) peerports.Known {
	past := distro.Past{Peers: peerports.Others(f.Node, members), Names: []string{f.MemberName}}
	past.ClusterIDs = slices.DeleteFunc(clusterIDs, func(id uint64) bool { return id == 0 })
	for _, member := range members {
		past.Names = append(past.Names, member.Name)
	}
	return peerports.Known{Node: f.Node, Past: past}.With(peerports.Current, current...).With(peerports.Former, past.Peers...)
}

// membersIn returns the members that a database lists. It does not search a damaged file, which would slow down health.
func membersIn(ctx context.Context, dir datadir.Dir) (members []peerports.Peer) {
	dir.ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		for _, db := range damaged.Trees {
			if state, err := db.State(ctx); err == nil && len(state.Members) > 0 {
				members = PeersOf(state.Members)
				return
			}
		}
	})
	return members
}

// walOf returns the WAL of one generation of the data. A WAL outside the data directory is set aside with the same ending.
func (f Files) walOf(dir datadir.Dir) string {
	if f.WALDir == "" {
		return dir.WAL("")
	}
	return f.WALDir + strings.TrimPrefix(dir.Member, f.data().Member)
}

// Peers returns the other members of the node's cluster according to its data, or else to its settings. Unknown client
// URLs are assumed to have the port of the node's own.
func (f Files) Peers(ctx context.Context) []peerports.Peer {
	if stored := peerports.Others(f.Node, PeersOf(f.Members(ctx))); len(stored) > 0 {
		return stored
	}
	return f.InitialPeers()
}

// InitialPeers returns the other members in --initial-cluster.
func (f Files) InitialPeers() []peerports.Peer {
	var all []peerports.Peer
	for entry := range strings.SplitSeq(f.InitialCluster, ",") {
		if name, peerURL, ok := strings.Cut(strings.TrimSpace(entry), "="); ok {
			all = append(all, peerports.Peer{Name: name, PeerURLs: []string{peerURL}})
		}
	}
	return peerports.Others(f.Node, all)
}

// PeersOf converts the members of a database.
func PeersOf(members []mvccdb.Member) (all []peerports.Peer) {
	for _, member := range members {
		all = append(all, peerports.Peer(member))
	}
	return all
}

// ServingPeers returns the client URLs of the other members that answer. Each must have the member of this node in its
// list: an old address may lead to another cluster now, such as one that has started empty.
func (f Files) ServingPeers(ctx context.Context, list func(endpoint string) ([]*pb.Member, error)) []string {
	isOwn := func(m *pb.Member) bool { return cluster.SharesURL(m.GetPeerURLs(), f.PeerURLs) }
	others := f.Peers(ctx)
	endpoints := make([]string, len(others))
	var wg sync.WaitGroup
	for i, peer := range others {
		wg.Go(func() {
			for _, endpoint := range peer.ClientURLs {
				if members, err := list(endpoint); err == nil && slices.ContainsFunc(members, isOwn) {
					endpoints[i] = endpoint
					return
				}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(endpoints, func(endpoint string) bool { return endpoint == "" })
}
