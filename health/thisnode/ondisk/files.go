// Package ondisk reads the files of the node on which the program runs: the data of its member, the peers that it has known,
// and the records that the "etcdkit node" commands leave. It changes nothing, and needs no running etcd. Package examine
// and those commands both read them here.
package ondisk

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/advice"
	"github.com/etcdkit/etcdkit/health/peerports"
	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Files are those of one node.
type Files struct {
	Root machine.Root
	distro.Node
}

const maxFileBytes = 1 << 20

func (f Files) data() datadir.Dir { return datadir.At(f.DataDir) }

// has counts a path that cannot be examined as present.
func (f Files) has(path string) bool {
	_, err := os.Lstat(f.Root.Path(path))
	return !errors.Is(err, fs.ErrNotExist)
}

// Generations returns the data of the member and all that was set aside, the newest first.
func (f Files) Generations() []datadir.Dir { return datadir.Generations(f.DataDir) }

// ReadNewest calls read with the states of the newest database, until it returns true.
func (f Files) ReadNewest(ctx context.Context, read func(*mvccdb.DB) bool) {
	all := f.Generations()
	if len(all) == 0 {
		return
	}
	all[0].ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		if !slices.ContainsFunc(damaged.Trees, read) {
			found, _ := damaged.FindTrees(ctx) // the callers say what they could not read
			_ = slices.ContainsFunc(found, read)
		}
	})
}

// Members returns the members that the data of this node lists.
func (f Files) Members(ctx context.Context) (members []mvccdb.Member) {
	f.ReadNewest(ctx, func(db *mvccdb.DB) bool {
		if state, err := db.State(ctx); err == nil {
			members = state.Members
		}
		return len(members) > 0
	})
	if len(members) == 0 {
		return f.loggedMembers(ctx)
	}
	return f.completeMembers(members)
}

// completeMembers adds what a database lacks. etcd 3.5.1 to 3.5.19 never update a member there, so one that has joined
// as a learner, as with kubeadm, stays a learner without a name. The raft snapshot has the right entries.
// Source: etcd's pull request 19563.
func (f Files) completeMembers(members []mvccdb.Member) []mvccdb.Member {
	if !slices.ContainsFunc(members, func(member mvccdb.Member) bool { return member.Name == "" }) {
		return members
	}
	inSnapshot := f.newestRaftSnapshot()
	for i, member := range members {
		if member.Name != "" {
			continue
		}
		if known := inSnapshot.byID[member.ID]; known.Name != "" {
			members[i].Name = known.Name
			members[i].ClientURLs = known.ClientURLs
			members[i].Learner = member.Learner && known.Learner
			continue
		}
		for _, configured := range f.InitialPeers() {
			if configured.IsAt(member.PeerURLs) {
				members[i].Name = configured.Name
			}
		}
	}
	return members
}

// Position returns how far the data of this node has followed its cluster. It needs no running etcd.
func (f Files) Position(ctx context.Context) (thisnode.Position, error) {
	return f.positionIn(ctx, f.Identity(ctx).Cluster)
}

func (f Files) positionIn(ctx context.Context, cluster uint64) (at thisnode.Position, err error) {
	err = errors.New("the data directory of this node cannot be read")
	f.data().ReadDatabase(func(damaged *mvccdb.DamagedFile) {
		if cluster != 0 && len(damaged.Trees) > 0 {
			at, err = positionOf(ctx, damaged.Trees[0])
			at.ClusterID = cluster
		}
	})
	return at, err
}

// positionOf returns a position without the ID of the cluster, which only the WAL has.
func positionOf(ctx context.Context, db *mvccdb.DB) (at thisnode.Position, err error) {
	state, err := db.State(ctx)
	if err != nil {
		return at, err
	}
	revision, _, err := db.Revision(ctx)
	return thisnode.Position{Revision: revision, RaftIndex: state.ConsistentIndex}, err
}

// Identity returns who the member is, according to its WAL. The IDs are 0 if that cannot be read.
func (f Files) Identity(ctx context.Context) (d peerports.Data) {
	wal, err := wal.Read(ctx, f.data().WAL(f.WALDir))
	if err != nil {
		return d
	}
	defer wal.Close()
	d.Cluster, d.Member = wal.ClusterID, wal.MemberID
	return d
}

// Stored returns what the files of this node say about its member. It needs no Lock, and changes nothing.
func (f Files) Stored(ctx context.Context) advice.ThisNode {
	d := f.Identity(ctx)
	d.Members = PeersOf(f.Members(ctx))
	d.Status = &peerports.Status{Member: d.Member}
	if at, err := f.positionIn(ctx, d.Cluster); err == nil {
		d.Status.Revision, d.Status.RaftIndex = at.Revision, at.RaftIndex
		d.Status.IsNew = len(d.Members) == 1 && f.HasOnlyNewKeys(ctx)
	}
	for _, id := range f.ReplacedClusters() {
		d.Status.Replaces = append(d.Status.Replaces, output.ID(id))
	}
	return advice.ThisNode{Data: d, IsHeld: f.IsHeld(f.Etcd)}
}

// ReplacedClusters returns the IDs of the clusters whose data this node has set aside.
func (f Files) ReplacedClusters() (ids []uint64) {
	for _, dir := range f.Generations() {
		if id, err := wal.ClusterID(f.walOf(dir)); err == nil && dir != f.data() {
			ids = append(ids, id)
		}
	}
	return ids
}

// IsHeld reports whether a service is kept from starting, also after a reboot.
func (f Files) IsHeld(s distro.Service) bool {
	switch s.Manager {
	case distro.Kubelet:
		return !f.has(s.Manifest())
	case distro.Systemd:
		return f.has(s.StopFile())
	}
	return false
}

// WasStopped reports whether "node stop" holds a service, as opposed to a manifest that somebody else has moved.
func (f Files) WasStopped(s distro.Service) bool {
	return (f.has(s.StoppedManifest()) || f.has(s.StopFile())) && f.IsHeld(s)
}

// StoppedAt returns when "node stop" began to hold a service. A manifest keeps its time when it is moved, but its new
// directory does not.
func (f Files) StoppedAt(s distro.Service) time.Time {
	mark := s.StopFile()
	if s.Manager == distro.Kubelet {
		mark = distro.StoppedManifests
	}
	info, err := os.Stat(f.Root.Path(mark))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
