package ondisk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/thisnode"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

// Mismatch returns why the intact WAL l does not continue the database of a data directory. It waits for the lock of the database.
func Mismatch(ctx context.Context, dir string, l *wal.Log, wait time.Duration) (faults []string) {
	both, err := dbfile.OpenDataDir(ctx, dir, l.Dir, wait)
	if errors.Is(err, dbfile.ErrNoLog) {
		return []string{err.Error()}
	}
	if err != nil {
		return nil
	}
	defer both.Close()
	// etcd replays only the entries after the last committed raft snapshot, even if the WAL still has the earlier ones.
	applied := both.State.ConsistentIndex
	for _, s := range slices.Backward(l.Snapshots) {
		if applied < s.Index && s.Index <= l.Commit() {
			return []string{fmt.Sprintf("the database is outdated: it ends at entry %d, but etcd needs entry %d to start; "+
				"an older file may have been copied over it", applied, s.Index)}
		}
	}
	return nil
}

// Inspect looks into the data directory, unless etcd runs.
func (f Files) Inspect(ctx context.Context) (data thisnode.Data) {
	if f.DataDir == "" || datadir.IsInUse(f.data().Database()) {
		return data
	}
	defer progress.Waiting(ctx, "the check of "+f.DataDir)()
	parts, source := f.data(), rescue.Source{Path: f.DataDir, WALDir: f.WALDir}
	l, err := wal.Read(ctx, parts.WAL(f.WALDir))
	if err == nil {
		defer l.Close()
	}
	state, isNew := stateOf(ctx, parts.Database())
	hasNoWAL, hasEmptyWAL := errors.Is(err, fs.ErrNotExist), err == nil && l.Last.Index == 0 && len(l.Faults) == 0
	if (hasNoWAL || hasEmptyWAL) && isNew {
		return thisnode.Data{IsEmpty: true}
	}
	if versions := dbfile.BootsIn(state); state.StorageVersion != "" && len(versions) > 0 {
		data.Version = versions[0]
	}
	var faults []string
	switch found, _ := rescue.Diagnose(ctx, source); { // what cannot be read is not known to be damaged
	case len(found) > 0:
		faults = []string{found[0].Path + ": " + found[0].What}
	case err == nil:
		faults = Mismatch(ctx, f.DataDir, l, time.Millisecond)
	case hasNoWAL && f.Operable(): // otherwise --wal-dir may be unknown
		faults, source.WALDir = []string{"it has a database, but no WAL in " + parts.WAL(f.WALDir)}, ""
	}
	if len(faults) > 0 && !datadir.IsInUse(f.data().Database()) {
		data.Damage, data.Repair = faults[0], ToRepair(ctx, f.Node, f.Advice.Stop, source)
		data.Rescue = toRescue(f.Advice.Stop, source)
		data.MayLackOnlyRoom = mayLackOnlyRoom(ctx, source)
	}
	return data
}

// stateOf returns as much of the state of a database as can be read, and whether it is missing or etcd has only created it.
func stateOf(ctx context.Context, path string) (state mvccdb.State, isNew bool) {
	const newPages = 8
	f, err := regular.Open(path)
	if err != nil {
		return state, errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return state, false
	}
	db, err := mvccdb.Open(f, info.Size())
	if err != nil {
		return state, info.Size() == 0
	}
	if intact, err := mvccdb.IntactState(ctx, db); err == nil {
		state = *intact
	}
	last, _ := db.LastRecord(ctx) // a new one lacks the bucket
	return state, last == nil && state.ConsistentIndex == 0 && db.Extent() <= int64(newPages*db.PageSize())
}
