package node

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/health/recovery"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

func (m *Machine) data() datadir.Dir { return datadir.At(m.DataDir) }

// dataFolders returns the member folder, and the WAL if it is elsewhere.
func (m *Machine) dataFolders() []string {
	if m.WALDir == "" {
		return []string{m.data().Member}
	}
	return []string{m.data().Member, m.WALDir}
}

// generations returns the data of the member and all that was set aside, the newest first.
func (m *Machine) generations() []datadir.Dir { return datadir.Generations(m.DataDir) }

// readNewest calls read with the states of the newest database, until it returns true.
func (m *Machine) readNewest(ctx context.Context, read func(*mvccdb.DB) bool) {
	all := m.generations()
	if len(all) == 0 {
		return
	}
	all[0].ReadDatabase(func(wreck *mvccdb.Wreck) {
		if !slices.ContainsFunc(wreck.Trees, read) {
			found, _ := wreck.FindTrees(ctx) // the callers say what they could not read
			_ = slices.ContainsFunc(found, read)
		}
	})
}

// storedMembers returns the members that the data of this node lists.
func (m *Machine) storedMembers(ctx context.Context) (members []mvccdb.Member) {
	m.readNewest(ctx, func(db *mvccdb.DB) bool {
		if state, err := db.State(ctx); err == nil {
			members = state.Members
		}
		return len(members) > 0
	})
	if len(members) == 0 {
		return m.loggedMembers(ctx)
	}
	return m.completeMembers(members)
}

// completeMembers adds what a database lacks. etcd 3.5.1 to 3.5.19 never update a member there, so one that has joined
// as a learner, as with kubeadm, stays a learner without a name. The raft snapshot has the right entries.
// Source: etcd's pull request 19563.
func (m *Machine) completeMembers(members []mvccdb.Member) []mvccdb.Member {
	if !slices.ContainsFunc(members, func(member mvccdb.Member) bool { return member.Name == "" }) {
		return members
	}
	inSnapshot := m.newestRaftSnapshot()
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
		for _, configured := range m.configuredPeers() {
			if sharesAddress(configured.PeerURLs, member.PeerURLs) {
				members[i].Name = configured.Name
			}
		}
	}
	return members
}

// oldestKeys returns the keys that this node's cluster has created first, except the passing ones of etcdkit.
func (m *Machine) oldestKeys(ctx context.Context) (oldest []mvccdb.Origin) {
	m.readNewest(ctx, func(db *mvccdb.DB) bool {
		var isIntact bool
		oldest, isIntact, _ = oldestIn(ctx, db) // what is readable counts
		return len(oldest) > 0 || isIntact
	})
	return oldest
}

// HighestRevision returns the highest revision in any data of this node.
func (m *Machine) HighestRevision(ctx context.Context) (highest int64) {
	for _, dir := range m.generations() {
		dir.ReadDatabase(func(wreck *mvccdb.Wreck) { highest = max(highest, wreck.HighestRevision(ctx)) })
	}
	return highest
}

// StoredPosition returns how far the data of this node has followed its cluster. It needs no running etcd.
func (m *Machine) StoredPosition(ctx context.Context) (diagnosis.Position, error) {
	return m.positionIn(ctx, m.identity(ctx).Cluster)
}

func (m *Machine) positionIn(ctx context.Context, cluster uint64) (at diagnosis.Position, err error) {
	err = errors.New("the data directory of this node cannot be read")
	m.data().ReadDatabase(func(wreck *mvccdb.Wreck) {
		if cluster != 0 && len(wreck.Trees) > 0 {
			at, err = positionOf(ctx, wreck.Trees[0])
			at.ClusterID = cluster
		}
	})
	return at, err
}

// positionOf returns a position without the ID of the cluster, which only the WAL has.
func positionOf(ctx context.Context, db *mvccdb.DB) (at diagnosis.Position, err error) {
	state, err := db.State(ctx)
	if err != nil {
		return at, err
	}
	revision, _, err := db.Revision(ctx)
	return diagnosis.Position{Revision: revision, RaftIndex: state.ConsistentIndex}, err
}

// identity returns who the member is, according to its WAL. The IDs are 0 if that cannot be read.
func (m *Machine) identity(ctx context.Context) (d recovery.Data) {
	wal, err := wal.Read(ctx, m.data().WAL(m.WALDir))
	if err != nil {
		return d
	}
	defer wal.Close()
	d.Cluster, d.Member = wal.ClusterID, wal.MemberID
	return d
}

// Stored returns what the files of this node say about its member. It needs no Lock, and changes nothing.
func (m *Machine) Stored(ctx context.Context) recovery.ThisNode {
	d := m.identity(ctx)
	d.Members = peersOf(m.storedMembers(ctx))
	d.Status = &recovery.Status{Member: d.Member}
	if at, err := m.positionIn(ctx, d.Cluster); err == nil {
		d.Status.Revision, d.Status.RaftIndex = at.Revision, at.RaftIndex
	}
	for _, id := range m.replacedClusters() {
		d.Status.Replaces = append(d.Status.Replaces, output.ID(id))
	}
	return recovery.ThisNode{Data: d, IsHeld: m.isHeld(m.Etcd)}
}

// hasWAL reports whether etcd continues from its data. Otherwise it follows --initial-cluster.
func (m *Machine) hasWAL() bool {
	segments, _ := regular.WithEnding(m.data().WAL(m.WALDir), ".wal") // etcd also takes an error for none
	return len(segments) > 0
}

func (m *Machine) isDataInUse() bool { return datadir.IsInUse(m.data().Database()) }

// dataOwner returns who must own the files of etcd, or nil for the user of this process.
func (m *Machine) dataOwner() *owner.IDs {
	account, err := user.Lookup(m.Etcd.User)
	if err != nil {
		account, err = user.LookupId(m.Etcd.User)
	}
	if err == nil {
		uid, uidErr := strconv.Atoi(account.Uid)
		gid, gidErr := strconv.Atoi(account.Gid)
		if uidErr == nil && gidErr == nil {
			return &owner.IDs{UID: uid, GID: gid}
		}
	}
	if uid, err := strconv.Atoi(m.Etcd.User); err == nil { // its account may be in a directory service, which this program cannot ask
		return &owner.IDs{UID: uid, GID: uid}
	}
	return cmp.Or(owner.Of(m.data().Member), owner.Of(m.DataDir))
}

// makeDataDir creates the data directory on a new disk, where the user of etcd may not.
func (m *Machine) makeDataDir() error {
	if exists(m.DataDir) {
		return nil
	}
	ids := m.dataOwner()
	if err := makeFolder(m.DataDir, 0o700); err != nil || ids == nil {
		return err
	}
	return os.Lchown(m.DataDir, ids.UID, ids.GID)
}

// setAside renames the data of the member inside its directory, which may be a mount point.
func (m *Machine) setAside(job *Job) error {
	if m.isDataInUse() {
		return refuse("a running etcd uses %s", m.DataDir)
	}
	for _, folder := range m.dataFolders() {
		if !exists(folder) {
			continue
		}
		kept := Kept{Path: folder, At: job.aside(folder)}
		if !slices.Contains(job.OldData, kept) {
			job.OldData = append(job.OldData, kept)
		}
		if err := job.save(); err != nil {
			return err
		}
		if err := move(folder, kept.At); err != nil {
			return err
		}
	}
	return m.makeDataDir()
}

// placeData moves the restored data to where etcd reads it.
func (m *Machine) placeData(job *Job) error {
	if m.WALDir != "" && exists(job.staged(m.WALDir)) {
		if err := move(job.staged(m.WALDir), m.WALDir); err != nil {
			return err
		}
	}
	if err := m.placeMember(job); err != nil {
		return err
	}
	if !m.hasWAL() {
		return errors.New("the restored data is gone")
	}
	return m.removeStaged(job)
}

// placeMember follows no link, because the user of etcd can write to the data directory.
func (m *Machine) placeMember(job *Job) error {
	member := m.data().Member
	if !exists(datadir.At(job.staged(member)).Member) {
		return nil
	}
	dir, err := dirfd.Open(m.DataDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	name := filepath.Base(member)
	staged, err := dir.OpenDir(job.staged(name))
	if err != nil {
		return err
	}
	defer staged.Close()
	return errors.Join(staged.RenameNew(name, dir, name), dir.Sync())
}

// removeStaged deletes restored data that etcd has never used.
func (m *Machine) removeStaged(job *Job) (err error) {
	for _, folder := range m.dataFolders() {
		if staged := job.staged(folder); exists(staged) {
			err = errors.Join(err, removeAll(staged))
		}
	}
	return err
}

func removeAll(path string) error {
	parent, err := dirfd.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(parent.RemoveAll(filepath.Base(path)), parent.Close())
}
