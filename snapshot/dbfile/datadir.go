package dbfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// errFound ends a search that has found what it looked for.
var errFound = errors.New("found")

// ErrNoLog means that the write-ahead log of a data directory is missing,
// belongs to another member, or does not continue the database.
var ErrNoLog = errors.New("the write-ahead log does not belong to the database")

// DataDir is a data directory that is open for a restore: its newest database,
// and the write-ahead log that continues it. etcd cannot use it until it is
// closed.
type DataDir struct {
	Path  string
	File  *File // the newest database, which may be one that a leader has sent
	State *mvccdb.State
	Log   *LogState

	lock *File // the database in its usual place, whose lock keeps etcd out
}

// OpenDataDir opens a data directory. walDir is the path of its write-ahead
// log, or "" for the usual place. If a running etcd uses the directory,
// OpenDataDir waits at most for the given time, or without limit if wait is 0.
func OpenDataDir(ctx context.Context, path, walDir string, wait time.Duration) (*DataDir, error) {
	d, err := openDatabaseOf(ctx, path, wait)
	if err != nil {
		return nil, err
	}
	if err := d.readLog(ctx, walDir); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// openDatabaseOf opens the newest database of a data directory.
func openDatabaseOf(ctx context.Context, path string, wait time.Duration) (d *DataDir, err error) {
	file, err := Open(ctx, path, wait)
	if err != nil {
		return nil, err
	}
	d = &DataDir{Path: path, File: file, lock: file}
	d.State, err = file.State(ctx)
	if err == nil && file.DataDir != "" {
		err = d.findNewerDatabase(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// readLog reads the write-ahead log. It returns an error if the log does not
// continue the database.
func (d *DataDir) readLog(ctx context.Context, walDir string) (err error) {
	d.Log, err = readLog(ctx, partsOf(d.Path).WAL(walDir))
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return d.withoutLog(err)
	}
	d.Log.Applied = d.State.ConsistentIndex
	if err := d.checkLog(); err != nil {
		return err
	}
	return d.checkMember(ctx)
}

// Unapplied returns the number of log entries that the database of a data directory
// lacks. A restore from the directory applies them. For a snapshot it returns 0.
func (f *File) Unapplied(ctx context.Context) (uint64, error) {
	if f.DataDir == "" {
		return 0, nil
	}
	state, err := f.State(ctx)
	if err != nil {
		return 0, err
	}
	l, err := readLog(ctx, partsOf(f.DataDir).WAL(""))
	if err != nil {
		return 0, err
	}
	l.Applied = state.ConsistentIndex
	return l.Unapplied(), nil
}

// findNewerDatabase looks for databases that a leader has sent, and selects the
// newest one. etcd first records such a database in its log, and then replaces
// its own one. If it was killed in between, both exist.
func (d *DataDir) findNewerDatabase(ctx context.Context) error {
	sent, err := partsOf(d.Path).Received()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, name := range sent {
		var index uint64
		if _, err := fmt.Sscanf(filepath.Base(name), "%016x.snap.db", &index); err != nil || index <= d.State.ConsistentIndex {
			continue
		}
		file, state, err := openSent(ctx, name)
		if err == nil && state.ConsistentIndex < index {
			err = errors.Join(fmt.Errorf("it ends at entry %d, but its name says %d", state.ConsistentIndex, index), file.Close())
		}
		if err != nil {
			return hint.With(fmt.Errorf("a leader has sent a newer database, %s, which cannot be used: %w", name, err),
				"to restore without it, move it to another directory; this works only if the write-ahead log continues the older database")
		}
		old := file
		if state.ConsistentIndex > d.State.ConsistentIndex {
			old, d.File, d.State = d.File, file, state
		}
		if old != d.lock {
			err = old.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func openSent(ctx context.Context, name string) (*File, *mvccdb.State, error) {
	file, err := Open(ctx, name, time.Second)
	if err != nil {
		return nil, nil, err
	}
	file.DataDir = filepath.Dir(name) // like the database of a data directory, it has no SHA-256 at its end
	state, err := file.State(ctx)
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, state, nil
}

// damagedLogError is LogState.Damage as an error, which matches mvccdb.ErrDamaged.
type damagedLogError string

func (e damagedLogError) Error() string        { return string(e) }
func (e damagedLogError) Is(target error) bool { return target == mvccdb.ErrDamaged }

// aheadError means that the database contains entries after the end of the log. It matches ErrNoLog.
// etcd takes every entry up to the index of its database for applied, also a new one.
type aheadError struct {
	dir           string
	last, applied uint64
}

func (e *aheadError) Is(target error) bool { return target == ErrNoLog }
func (e *aheadError) Error() string {
	return fmt.Sprintf("the database is ahead of the WAL: it contains entry %d, but %s ends at entry %d; "+
		"unless a leader sends the missing entries, etcd may start and drop new writes", e.applied, e.dir, e.last)
}

// checkLog returns an error if the log is damaged or does not continue the
// database.
func (d *DataDir) checkLog() error {
	l, index := d.Log, d.State.ConsistentIndex
	switch term, known := l.termOf(index); {
	case l.Damage != "":
		return d.withoutLog(damagedLogError(l.Damage))
	case l.Last < index:
		return d.withoutLog(&aheadError{l.Dir, l.Last, index})
	case l.Last > index && l.begins > index+1:
		return d.withoutLog(fmt.Errorf("%w: %s begins at entry %d, but the database ends at entry %d", ErrNoLog, l.Dir, l.begins, index))
	case known && d.State.Term != 0 && term != d.State.Term:
		return d.withoutLog(fmt.Errorf("%w: entry %d has term %d in %s, but term %d in the database", ErrNoLog, index, term, l.Dir, d.State.Term))
	}
	return nil
}

// checkMember returns an error if neither the database nor the log contains the
// member that wrote the log. Such a log belongs to another cluster.
func (d *DataDir) checkMember(ctx context.Context) error {
	known := len(d.State.Members) == 0 || slices.Contains(d.State.RemovedMembers, d.Log.MemberID) ||
		slices.ContainsFunc(d.State.Members, func(m mvccdb.Member) bool { return m.ID == d.Log.MemberID })
	if known {
		return nil
	}
	err := d.Log.Entries(ctx, d.Log.Applied, func(e *raftpb.Entry) error {
		var change raftpb.ConfChange
		if e.GetType() == raftpb.EntryConfChange && proto.Unmarshal(e.GetData(), &change) == nil && change.GetNodeId() == d.Log.MemberID {
			return errFound
		}
		return nil
	})
	switch {
	case errors.Is(err, errFound):
		return nil
	case err != nil:
		return err
	}
	return d.withoutLog(fmt.Errorf("%w: %s is the WAL of member %s, which is not in the database", ErrNoLog, d.Log.Dir, output.ID(d.Log.MemberID)))
}

// withoutLog adds a hint to err, which says why the log cannot be used.
func (d *DataDir) withoutLog(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		err = &FileError{d.Path, fmt.Errorf("%w: %w", ErrNoLog, err)}
	}
	return hint.With(err, "set the WAL directory with --source-wal-dir, or use the data directory of another member; "+
		"to restore only the database, without the newer writes in the WAL:%s", hint.Command("etcdkit", "snapshot", "restore", d.File.Path, "--skip-hash-check"))
}

// Close closes the files and releases their locks.
func (d *DataDir) Close() error {
	var err error
	if d.File != d.lock {
		err = d.File.Close()
	}
	return errors.Join(err, d.lock.Close())
}
