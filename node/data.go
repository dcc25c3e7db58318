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

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

func (m *Machine) files() ondisk.Files { return ondisk.Files{Root: m.Root, Node: m.Node} }

func (m *Machine) data() datadir.Dir { return datadir.At(m.DataDir) }

// dataFolders returns the member folder, and the WAL if it is elsewhere.
func (m *Machine) dataFolders() []string {
	if m.WALDir == "" {
		return []string{m.data().Member}
	}
	return []string{m.data().Member, m.WALDir}
}

// oldestKeys returns the keys that this node's cluster has created first, except the passing ones of etcdkit.
func (m *Machine) oldestKeys(ctx context.Context) (oldest []mvccdb.Origin) {
	m.files().ReadNewest(ctx, func(db *mvccdb.DB) bool {
		var isIntact bool
		oldest, isIntact, _ = oldestIn(ctx, db) // what is readable counts
		return len(oldest) > 0 || isIntact
	})
	return oldest
}

// HighestRevision returns the highest revision in any data of this node.
func (m *Machine) HighestRevision(ctx context.Context) (highest int64) {
	for _, dir := range m.files().Generations() {
		dir.ReadDatabase(func(damaged *mvccdb.DamagedFile) { highest = max(highest, damaged.HighestRevision(ctx)) })
	}
	return highest
}

// hasWAL reports whether etcd continues from its data. Otherwise it follows --initial-cluster.
func (m *Machine) hasWAL() bool { return thisnode.CheckWAL(m.Node) == nil }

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
