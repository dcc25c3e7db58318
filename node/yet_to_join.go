package node

import (
	"context"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// joinPeriod is how long after its beginning a restore awaits the other nodes.
const joinPeriod = 24 * time.Hour

// YetToJoin returns the nodes that a restore on this node has left behind, and that have no vote in its cluster yet.
//
// It leaves out the nodes that were named as lost, and those that have joined and were removed again. It returns nil
// if this node has not made the cluster, or has done so more than a day ago.
func YetToJoin(ctx context.Context, root machine.Root, n distro.Node, cluster etcd.Roster, now time.Time) []Peer {
	jobs := records(root)
	i := slices.IndexFunc(jobs, func(j *Job) bool {
		return j.Procedure != Rejoin && j.ClusterID == cluster.Cluster && j.IsDone(distro.PlaceData)
	})
	if i < 0 {
		return nil
	}
	job := jobs[i]
	if began, err := time.Parse(stampLayout, job.Stamp); err != nil || now.Sub(began) > joinPeriod {
		return nil
	}
	missing := slices.DeleteFunc(slices.Clone(job.ownPeers()), func(p Peer) bool {
		votes := func(member Peer) bool { return !member.Learner && (member.IsAt(p.PeerURLs) || member.Name == p.Name) }
		return job.isLost(p) || slices.ContainsFunc(cluster.Members, votes)
	})
	if len(missing) == 0 {
		return nil
	}
	m := &Machine{Root: root, Node: n}
	recent := m.recentMembers(ctx, m.data())
	return slices.DeleteFunc(missing, func(p Peer) bool { return p.IsAmong(recent) && !p.IsAmong(cluster.Members) })
}
