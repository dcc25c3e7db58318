package thisnode

import (
	"cmp"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// disk is the filesystem of a folder.
type disk struct {
	path string
	free int64

	lacksInodes bool
}

// fewInodes are what etcd needs for its next WAL file, a raft snapshot and a defragmentation. Its crash frees one or two.
const fewInodes = 8

func disksOf(n distro.Node) (disks []disk) {
	for _, dir := range []string{n.DataDir, n.WALDir} {
		if free, err := freespace.Of(dir, freespace.Ordinary); err == nil && filepath.IsAbs(dir) {
			disks = append(disks, disk{dir, free, freespace.LacksInodes(dir, fewInodes)})
		}
	}
	return disks
}

// fullest needs at least one disk.
func (f Facts) fullest() disk {
	return slices.MinFunc(f.disks, func(a, b disk) int { return cmp.Compare(a.free, b.free) })
}

// noInodes reports a disk on which etcd cannot create a file, however much space it has.
func (f Facts) noInodes() []problem.Problem {
	at := slices.IndexFunc(f.disks, func(d disk) bool { return d.lacksInodes })
	if at < 0 {
		return nil
	}
	dir := f.disks[at].path
	steps := f.repair("delete files on that disk, but nothing in the data directory; list the directories with the most files",
		`du --inodes -xS "$(`+hint.ShellLine("stat", "-c", "%m", dir)+`)" | sort -n | tail -n 20`)
	steps[0].Chore = distro.DeleteFiles
	return advise(problem.Critical, problem.DiskFull, steps, "the disk of %s is full: it has run out of inodes, so etcd cannot create its next WAL file", dir)
}

// deniedFiles returns the folders and certificates in etcd's settings that another user keeps from etcd, or a part of which.
func deniedFiles(n distro.Node) (denied []string) {
	account, err := user.Lookup(n.Etcd.User)
	if err != nil {
		account, err = user.LookupId(n.Etcd.User)
	}
	if err != nil || account.Uid == "0" {
		return nil
	}
	const read, readWrite = 4, 6
	check := func(setting string, need fs.FileMode, parts ...string) {
		lacks := func(path string) bool { return isDenied(path, account.Uid, need) }
		target, err := filepath.EvalSymlinks(setting) // chown -R follows no link
		if err == nil && !slices.Contains(denied, target) && slices.ContainsFunc(parts, lacks) {
			denied = append(denied, target)
		}
	}
	if dir := datadir.At(n.DataDir); filepath.IsAbs(n.DataDir) {
		segments, _ := regular.WithEnding(dir.WAL(n.WALDir), ".wal") // there may be none yet
		check(n.DataDir, readWrite, n.DataDir, dir.Member, dir.Snap(), dir.Database())
		check(cmp.Or(n.WALDir, n.DataDir), readWrite, append(segments, dir.WAL(n.WALDir))...)
	}
	for _, flag := range []string{"cert-file", "key-file", "trusted-ca-file", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file"} {
		check(n.EtcdFlags[flag], read, n.EtcdFlags[flag])
	}
	return denied
}

// isDenied grants the rights of the group to everybody, because a unit can add groups, and these bits also stand for an ACL.
func isDenied(path, uid string, need fs.FileMode) bool {
	info, err := os.Stat(path)
	ids := owner.Of(path)
	return err == nil && ids != nil && strconv.Itoa(ids.UID) != uid && (info.Mode()|info.Mode()>>3)&need != need
}
