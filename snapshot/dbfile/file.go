package dbfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
)

// ErrLocked means that another process has locked a database file for longer than
// the given wait.
var ErrLocked = errors.New("the file is locked")

// MemberDir is the folder of a data directory that contains the database and the
// write-ahead log.
const MemberDir = "member"

// lockPoll is the time between two attempts to get a lock.
const lockPoll = 50 * time.Millisecond

// File is a database file that is open for reading. Its methods never change the
// file.
type File struct {
	*mvccdb.DB
	Path    string
	DataDir string // the data directory of the file, "" if it is a snapshot
	Size    int64
	// Rebuilt means that the database was just built from a backup and a log that match their manifests.
	Rebuilt bool

	Handle *os.File
	temp   io.Closer // deletes a temporary copy
}

// Open opens a snapshot file, or the database of a data directory. If a running
// etcd uses the file, Open waits at most for the given time, or without limit
// if wait is 0.
func Open(ctx context.Context, path string, wait time.Duration) (*File, error) {
	f, err := openHandle(path)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(WaitLock(ctx, f.Handle, wait), f.read()); err != nil {
		return nil, errors.Join(err, f.Handle.Close())
	}
	return f, nil
}

// FromScratch reads a database that was written to a temporary file, and deletes it
// when the File is closed. name is for messages.
func FromScratch(file *scratch.File, name string) (*File, error) {
	f := &File{Path: name, Handle: file.File, temp: file}
	if err := f.read(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// OpenTemporary opens the database of a data directory in a temporary folder, and calls remove when the
// File is closed. name is for messages.
func OpenTemporary(ctx context.Context, dir, name string, remove func() error) (*File, error) {
	f, err := Open(ctx, PathIn(dir), time.Second)
	if err != nil {
		return nil, errors.Join(err, remove())
	}
	f.Path, f.temp = name, temporary{f.Handle, remove}
	return f, nil
}

// temporary is a file in a temporary folder.
type temporary struct {
	*os.File
	remove func() error
}

func (t temporary) Close() error { return errors.Join(t.File.Close(), t.remove()) }

// openHandle opens the database at a path.
func openHandle(path string) (*File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	f := &File{Path: path}
	if info.IsDir() {
		f.DataDir, f.Path = path, partsOf(path).Database()
	}
	info, err = os.Stat(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, hint.With(err, "name the data directory of a member, as in etcd's --data-dir flag, or a snapshot file")
	} else if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // opening a pipe could block forever
		return nil, &FileError{f.Path, fmt.Errorf("%w: it is not a regular file", mvccdb.ErrNotDatabase)}
	}
	f.Handle, err = regular.Open(f.Path)
	return f, err
}

func (f *File) read() error {
	info, err := f.Handle.Stat()
	if err != nil {
		return err
	}
	f.Size = info.Size()
	f.DB, err = mvccdb.Open(f.Handle, f.Size)
	if err != nil {
		return &FileError{f.Path, err}
	}
	return nil
}

// Close closes the file and releases its lock.
func (f *File) Close() error {
	if f.temp != nil {
		return f.temp.Close()
	}
	return f.Handle.Close()
}

// Keyspace returns the keys of the file.
func (f *File) Keyspace(progress func(done, total int64)) *keyspace.File {
	return &keyspace.File{DB: f.DB, Damage: f.beyondMeta, Progress: progress}
}

// PathIn returns the path of the database in a data directory.
func PathIn(dataDir string) string { return datadir.At(dataDir).Database() }

// partsOf returns the parts of a data directory for reading. If path is not one, opening a part reports it.
func partsOf(path string) datadir.Dir {
	dir, _ := datadir.Find(path)
	return dir
}

// WaitLock waits until no running etcd uses the file, and then locks it until
// it is closed. It returns ErrLocked after the given time. A wait of 0 has no
// limit.
func WaitLock(ctx context.Context, f *os.File, wait time.Duration) error {
	defer progress.Waiting(ctx, "a running etcd to release "+f.Name())()
	var late <-chan time.Time
	if wait > 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		late = timer.C
	}
	tick := time.NewTicker(lockPoll)
	defer tick.Stop()
	for {
		if held, _ := mvccdb.IsHeldAlone(f); !held {
			return nil // also if the filesystem does not support locks
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-late:
			return hint.With(&FileError{f.Name(), fmt.Errorf("%w by a running etcd", ErrLocked)},
				"stop etcd, or use a snapshot of it; --timeout sets how long to wait")
		case <-tick.C:
		}
	}
}

// FileError is an error that names the file or the data directory that it is about.
type FileError struct {
	Path string
	Err  error
}

func (e *FileError) Error() string { return e.Path + ": " + e.Err.Error() }
func (e *FileError) Unwrap() error { return e.Err }
