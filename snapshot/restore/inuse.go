package restore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// ErrWALDirExists is the ErrNotEmpty of a WAL directory outside the data directory.
var ErrWALDirExists = fmt.Errorf("%w: the WAL directory", ErrNotEmpty)

// refuseInUse returns ErrInUse if a running etcd uses the data directory.
func refuseInUse(dir string) error {
	f, err := regular.Open(filepath.Join(dir, dbfile.MemberDir, "snap", "db"))
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil // a running etcd would have a database
	}
	if err != nil {
		return fmt.Errorf("check for a running etcd: %w", err)
	}
	defer f.Close()
	if running, _ := mvccdb.IsHeldAlone(f); running {
		return hint.With(fmt.Errorf("%w: %s", ErrInUse, dir), "stop that etcd first")
	}
	return nil
}

// mayMoveLog returns an error if dir is not a write-ahead log, or if a running
// etcd writes to it. The log may belong to another data directory.
func mayMoveLog(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) || (err == nil && len(entries) == 0) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w %s: %w", ErrWALDirExists, dir, err)
	}
	segments, err := regular.WithEnding(dir, ".wal")
	if err != nil {
		return err
	}
	if len(segments) == 0 {
		return hint.With(fmt.Errorf("%w: %s contains no write-ahead log", ErrNotEmpty, dir), "--move-aside moves only files of etcd; choose another WAL directory")
	}
	for _, name := range segments {
		f, err := regular.Open(name)
		if err != nil {
			return fmt.Errorf("check for a running etcd: %w", err)
		}
		held := logHeld(f)
		if err := f.Close(); err != nil {
			return err
		}
		if held {
			return hint.With(fmt.Errorf("%w: it writes to the write-ahead log in %s", ErrInUse, dir), "stop that etcd first, or choose another WAL directory")
		}
	}
	return nil
}
