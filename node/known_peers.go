package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// PastOf returns what a node has known. It leaves out the files that this user cannot read.
func PastOf(ctx context.Context, root machine.Root, n distro.Node) distro.Past {
	past := (&Machine{Root: root, Node: n}).knownPeers(ctx, nil).Past
	past.Restored = restoredCluster(records(root))
	return past
}

// restoredCluster returns the cluster of the newest job that has one, unless that job has only joined it.
func restoredCluster(newestFirst []*Job) uint64 {
	i := slices.IndexFunc(newestFirst, func(job *Job) bool { return job.ClusterID != 0 })
	if i < 0 || newestFirst[i].Procedure == Rejoin {
		return 0
	}
	return newestFirst[i].ClusterID
}

// knownPeers adds to the current peers those in the data of this node, in the data that it has set aside, in its
// settings, and in the records of its jobs. A restore leaves data that lists no other member, so the newest data alone
// would hide the old cluster.
//
// The current peers are the members of the node's cluster, and in a restore also those of the source.
func (m *Machine) knownPeers(ctx context.Context, current []Peer) recovery.Known {
	members := slices.Clone(current)
	var clusterIDs []uint64
	if m.DataDir != "" {
		for _, dir := range m.generations() {
			members = append(members, membersIn(ctx, dir)...)
			members = append(members, m.recentMembers(ctx, dir)...)
			id, _ := wal.ClusterID(m.walOf(dir)) // damaged data tells less
			clusterIDs = append(clusterIDs, id)
		}
	}
	members = append(members, m.configuredPeers()...)
	for _, job := range records(m.Root) {
		members = append(members, job.ownPeers()...)
		clusterIDs = append(clusterIDs, job.ClusterID)
	}
	return m.sortPeers(current, members, clusterIDs)
}

// sortPeers separates the current peers from the former ones among all members that this node has known.
func (m *Machine) sortPeers(current, members []Peer, clusterIDs []uint64) recovery.Known {
	past := distro.Past{Peers: m.others(members), Names: []string{m.MemberName}}
	past.ClusterIDs = slices.DeleteFunc(clusterIDs, func(id uint64) bool { return id == 0 })
	for _, member := range members {
		past.Names = append(past.Names, member.Name)
	}
	return recovery.Known{Node: m.Node, Past: past}.With(recovery.Current, current...).With(recovery.Former, past.Peers...)
}

// membersIn returns the members that a database lists. It does not search a damaged file, which would slow down health.
func membersIn(ctx context.Context, dir datadir.Dir) (members []Peer) {
	dir.ReadDatabase(func(wreck *mvccdb.Wreck) {
		for _, db := range wreck.Trees {
			if state, err := db.State(ctx); err == nil && len(state.Members) > 0 {
				members = peersOf(state.Members)
				return
			}
		}
	})
	return members
}

// walOf returns the WAL of one generation of the data. A WAL outside the data directory is set aside with the same ending.
func (m *Machine) walOf(dir datadir.Dir) string {
	if m.WALDir == "" {
		return dir.WAL("")
	}
	return m.WALDir + strings.TrimPrefix(dir.Member, m.data().Member)
}

// records returns the jobs of this node that can be read, the newest first.
func records(root machine.Root) (jobs []*Job) {
	entries, _ := os.ReadDir(root.Path(stateDir)) // a node that has had no job lacks the folder
	var finished []string
	for _, entry := range entries {
		finished = append(finished, filepath.Join(stateDir, entry.Name(), filepath.Base(jobFile)))
	}
	for _, path := range slices.Backward(append(finished, jobFile)) {
		if job, err := readJob(root, path); err == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// addPeers records whom a restore or a rebuild must find stopped: the members of this node's cluster, and those of the source.
func (m *Machine) addPeers(ctx context.Context, job *Job, ofSource []mvccdb.Member) {
	own := m.others(job.Peers, m.peers(ctx))
	job.Peers = m.others(own, peersOf(ofSource))
	if m.own(peersOf(ofSource)).ID == 0 {
		job.SourcePeers = append(job.SourcePeers, job.Peers[len(own):]...)
	}
}

// ownPeers returns the peers of a job that have been peers of this node. After a rehearsal with the backup of another
// cluster, that cluster rightly goes on running.
func (j *Job) ownPeers() []Peer {
	if len(j.Continues) > 0 {
		return j.Peers
	}
	return slices.DeleteFunc(slices.Clone(j.Peers), func(p Peer) bool { return p.IsAmong(j.SourcePeers) })
}
