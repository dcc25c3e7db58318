package ondisk

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
)

// joinPeriod is how long after its beginning a restore awaits the other nodes.
const joinPeriod = 24 * time.Hour

// YetToJoin returns the nodes that a restore on this node has left behind, and that have no vote in its cluster yet.
//
// It leaves out the nodes that were named as lost, and those that have joined and were removed again. It returns nil
// if this node has not made the cluster, or has done so more than a day ago.
func (f Files) YetToJoin(ctx context.Context, cluster etcd.Roster, now time.Time) []peerports.Peer {
	jobs := Records(f.Root)
	i := slices.IndexFunc(jobs, func(j Record) bool {
		return j.Procedure != rejoin && j.ClusterID == cluster.Cluster && slices.Contains(j.Done, distro.PlaceData)
	})
	if i < 0 {
		return nil
	}
	job := jobs[i]
	if began, err := time.Parse(StampLayout, job.Stamp); err != nil || now.Sub(began) > joinPeriod {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(job.ownPeers()), func(p peerports.Peer) bool {
		votes := func(member peerports.Peer) bool {
			return !member.Learner && (member.IsAt(p.PeerURLs) || member.Name == p.Name)
		}
		return slices.Contains(job.Lost, p.Name) || slices.ContainsFunc(cluster.Members, votes)
	})
	if len(missing) == 0 {
		return nil
	}
	recent := f.RecentMembers(ctx, f.data())
	return slices.DeleteFunc(missing, func(p peerports.Peer) bool { return p.IsAmong(recent) && !p.IsAmong(cluster.Members) })
}
