// Package datadir finds the parts of an etcd data directory. It changes nothing.
package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

// ErrNotFound means that a path exists, but is not a data directory.
var ErrNotFound = errors.New("not a data directory")

// Dir is a data directory. Each of its parts may be missing.
type Dir struct {
	Member string // the folder with snap and wal
}

// At returns where etcd puts the parts if path is its --data-dir. Nothing has to exist.
func At(path string) Dir { return Dir{Member: filepath.Join(path, "member")} }

// Find returns the data directory at path, which is etcd's --data-dir, or its member folder under any name, such as
// member.old-TIME. One of snap and wal is enough, because a damaged directory can lack the other. A folder that
// may not be entered counts, so that reading it reports the missing permission.
//
// With an error, Find returns At(path).
func Find(path string) (Dir, error) {
	if _, err := os.Stat(path); err != nil {
		return At(path), err
	}
	for _, d := range []Dir{At(path), {Member: filepath.Clean(path)}} {
		if mayBeFolder(d.Snap()) || mayBeFolder(d.WAL("")) {
			return d, nil
		}
	}
	return At(path), hint.With(fmt.Errorf("%s: %w: it contains neither member/snap nor member/wal", path, ErrNotFound),
		"name the directory in etcd's --data-dir flag, or a database file")
}

// Is reports whether Find finds a data directory at path.
func Is(path string) bool {
	_, err := Find(path)
	return err == nil
}

func mayBeFolder(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	return info.IsDir()
}

// Snap returns the folder with the database and the raft snapshots.
func (d Dir) Snap() string { return filepath.Join(d.Member, "snap") }

// Database returns the path of the database.
func (d Dir) Database() string { return filepath.Join(d.Snap(), "db") }

// WAL returns the folder of the WAL. walDir is etcd's --wal-dir, or "" for the usual place.
func (d Dir) WAL(walDir string) string { return cmp.Or(walDir, filepath.Join(d.Member, "wal")) }

// Received returns the databases that a leader has sent and etcd has not installed yet, the oldest first.
func (d Dir) Received() ([]string, error) { return regular.WithEnding(d.Snap(), ".snap.db") }

// RaftSnapshots returns the files TERM-INDEX.snap, the oldest first.
func (d Dir) RaftSnapshots() ([]string, error) { return regular.WithEnding(d.Snap(), ".snap") }

// AsideInfix follows the name of a folder that a restore or a rejoin has set aside, and precedes the time.
const AsideInfix = ".old-"

// AsideLayout is the form of the time after AsideInfix.
const AsideLayout = "20060102T150405Z"

// Generations returns the member at a --data-dir and all that were set aside there, the newest first.
func Generations(path string) (all []Dir) {
	own := At(path)
	if _, err := os.Lstat(own.Member); err == nil {
		all = append(all, own)
	}
	entries, _ := os.ReadDir(path) // a new disk has none
	for _, entry := range slices.Backward(entries) {
		if member := filepath.Join(path, entry.Name()); strings.HasPrefix(member, own.Member+AsideInfix) {
			all = append(all, Dir{Member: member})
		}
	}
	return all
}

// ReadDatabase calls read with a database that may be damaged or in use, if anything of it can be read.
func (d Dir) ReadDatabase(read func(*mvccdb.DamagedFile)) {
	f, err := regular.Open(d.Database())
	if err != nil {
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return
	}
	if damaged, err := mvccdb.OpenDamagedFile(f, info.Size()); err == nil {
		read(damaged)
	}
}

// IsInUse reports whether a running etcd has locked a database file.
func IsInUse(database string) bool {
	f, err := regular.Open(database)
	if err != nil {
		return false
	}
	defer f.Close()
	held, _ := mvccdb.IsHeldAlone(f) // a filesystem without locks holds none
	return held
}
