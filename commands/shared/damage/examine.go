package damage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/health/diagnosis"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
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

// Examine looks into the data directory of a node, unless its etcd runs.
func Examine(ctx context.Context, a *app.App, node distro.Node) (data diagnosis.Data) {
	if node.DataDir == "" || InUse(node.DataDir) {
		return data
	}
	defer a.Waiting(0, "the check of %s", node.DataDir)()
	parts, source := datadir.At(node.DataDir), rescue.Source{Path: node.DataDir, WALDir: node.WALDir}
	l, err := wal.Read(ctx, parts.WAL(node.WALDir))
	if err == nil {
		defer l.Close()
	}
	state, isNew := stateOf(ctx, parts.Database())
	hasNoWAL, hasEmptyWAL := errors.Is(err, fs.ErrNotExist), err == nil && l.Last.Index == 0 && len(l.Faults) == 0
	if (hasNoWAL || hasEmptyWAL) && isNew {
		return diagnosis.Data{IsEmpty: true}
	}
	if versions := dbfile.BootsIn(state); state.StorageVersion != "" && len(versions) > 0 {
		data.Version = versions[0]
	}
	var faults []string
	switch found, _ := rescue.Diagnose(ctx, source); { // what cannot be read is not known to be damaged
	case len(found) > 0:
		faults = []string{found[0].Path + ": " + found[0].What}
	case err == nil:
		faults = Mismatch(ctx, node.DataDir, l, time.Millisecond)
	case hasNoWAL && node.Operable(): // otherwise --wal-dir may be unknown
		faults, source.WALDir = []string{"it has a database, but no WAL in " + parts.WAL(node.WALDir)}, ""
	}
	if len(faults) > 0 && !InUse(node.DataDir) {
		data.Damage, data.Repair = faults[0], Advice(ctx, a, source)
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
