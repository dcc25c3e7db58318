package dbfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrClusters means that the data directories belong to different clusters.
var ErrClusters = errors.New("the data directories belong to different clusters")

// ErrUndecided means that a restore from any of the data directories may lose
// writes that another one contains.
var ErrUndecided = errors.New("no directory is clearly the best")

// Candidate is a data directory that Compare has read.
type Candidate struct {
	DataDir  string
	WALDir   string // "" if the write-ahead log is in its usual place
	Problem  string // why the directory cannot be used, "" if it can
	Locked   bool   // a running etcd uses the directory
	Unread   bool   // the directory could not be read completely, so it may be usable
	NoLog    bool   // the write-ahead log was not found; it may be outside the directory
	IsFile   bool   // DataDir is a database file, which has no write-ahead log
	HasHash  bool   // that file ends with a SHA-256, as a snapshot does
	Report   *mvccdb.Report
	Log      *LogState // nil if it cannot be read
	LogError string
	// Diverged means that another directory has applied the same entries, but contains other keys.
	Diverged bool

	isRefuted bool // see Compare
}

// Usable reports whether a restore from the directory is possible.
func (c *Candidate) Usable() bool { return c.Problem == "" }

// LastEntry returns the term and the index of the newest entry in the
// directory. A restore applies the log up to this entry.
func (c *Candidate) LastEntry() (term, index uint64) {
	if c.Log != nil {
		return c.Log.LastTerm, c.Log.Last
	}
	if c.Report == nil {
		return 0, 0
	}
	return c.Report.State.Term, c.Report.State.ConsistentIndex
}

// Place contains the paths of a member's files.
type Place struct {
	DataDir string
	WALDir  string // "" selects member/wal in DataDir
}

// Compare reads the data directories of the members of one cluster. It returns
// them in the given order, and the index of the best one for a restore: the
// undamaged directory with the newest entry. Like raft, it compares entries
// first by term and then by index. best is -1 if no directory can be used, and
// with every error, such as ErrClusters and ErrUndecided.
//
// judge is a further check of each data directory whose database and log are well formed. If it
// returns a problem, the directory cannot be used. If it returns an error, the comparison ends.
func Compare(ctx context.Context, places []Place, wait time.Duration, judge func(Place) (problem string, err error)) (all []*Candidate, best int, err error) {
	best = -1
	for _, p := range places {
		c, err := candidateOf(ctx, p, wait)
		if err != nil {
			return nil, -1, err
		}
		if c.Usable() && !c.IsFile {
			c.Problem, err = judge(p)
			if err != nil {
				return nil, -1, err
			}
			c.isRefuted = !c.Usable()
		}
		all = append(all, c)
	}
	if err := oneCluster(all); err != nil {
		return all, -1, err
	}
	if err := oneOrigin(ctx, all, wait); err != nil {
		return all, -1, err
	}
	diverged, err := findDiverged(ctx, all, wait)
	if err != nil {
		return nil, -1, err
	}
	for i, c := range all {
		if c.Usable() && (best < 0 || newer(c, all[best])) {
			best = i
		}
	}
	if err := cmp.Or(checkHistories(all, best), diverged.err(), checkNothingIsLost(all, best)); err != nil {
		return all, -1, err
	}
	return all, best, nil
}

// checkHistories returns ErrUndecided if two directories have different histories, so that the ends of their logs
// cannot be compared.
func checkHistories(all []*Candidate, best int) error {
	const twoHistories = "one of them was probably started with an empty disk, or with --force-new-cluster; restore from another one. " +
		"To compare them, list the keys of each:\n  etcdkit db keys DIR"
	for i, a := range all {
		for _, b := range all[i+1:] {
			if index, differ := firstDifference(a, b); differ {
				return hint.With(fmt.Errorf("%w: %s and %s have different histories: entry %d was committed in both, but with different terms",
					ErrUndecided, a.DataDir, b.DataDir, index), twoHistories)
			}
		}
	}
	if best < 0 {
		return nil
	}
	_, end := all[best].LastEntry()
	for _, c := range all {
		if c.Usable() && c.committed() > end { // in one history, the leader of a later term has all committed entries
			return hint.With(fmt.Errorf("%w: %s and %s have different histories: the first has committed entries up to %d, but the second has a later term and ends at entry %d",
				ErrUndecided, c.DataDir, all[best].DataDir, c.committed(), end), twoHistories)
		}
	}
	return nil
}

// checkNothingIsLost returns ErrUndecided if a directory that cannot be used has writes that the best one lacks.
func checkNothingIsLost(all []*Candidate, best int) error {
	if best < 0 {
		return nil
	}
	term, end := all[best].LastEntry()
	for _, c := range all {
		later := c.writesAfter(wal.Position{Index: end, Term: term})
		if c.Usable() || later == "" {
			continue
		}
		err := fmt.Errorf("%w: %s contains %s, but cannot be used as it is; the best of the others, %s, ends at entry %d",
			ErrUndecided, c.DataDir, later, all[best].DataDir, end)
		if c.hasSoundDatabase() && c.Report.State.ConsistentIndex > end {
			return hint.With(err, "its database is newer and undamaged; restore only this database:%s",
				hint.Command("etcdkit", "snapshot", "restore", partsOf(c.DataDir).Database(), "--skip-hash-check", "--data-dir", "NEW"))
		}
		return hint.With(err, "rescue it, or restore without these writes:\n  %s", RestoreCommand(all[best].DataDir, all[best].WALDir))
	}
	return nil
}

// writesAfter describes the writes of a directory that are newer than an entry, or returns "". A member records the commit
// of an entry only with its next entry, so also a request that is not known to be committed may have been acknowledged.
func (c *Candidate) writesAfter(end wal.Position) string {
	switch {
	case c.committed() > end.Index:
		return fmt.Sprintf("committed entries up to %d", c.committed())
	case c.Log != nil && c.Log.lastRequest.Compare(end) > 0:
		return fmt.Sprintf("later writes, up to entry %d of term %d", c.Log.lastRequest.Index, c.Log.lastRequest.Term)
	}
	return ""
}

// hasSoundDatabase reports whether the database was read, and nothing speaks against it.
func (c *Candidate) hasSoundDatabase() bool {
	isWellFormed := c.Report != nil && c.Report.DamageCount == 0
	return isWellFormed && !c.isRefuted
}

// RestoreCommand returns the command that restores from a data directory. walDir is
// the folder of its write-ahead log, or "" if the log is in its usual place.
func RestoreCommand(dataDir, walDir string) string {
	args := []string{"etcdkit", "snapshot", "restore", dataDir}
	if walDir != "" {
		args = append(args, "--source-wal-dir", walDir)
	}
	return hint.ShellLine(append(args, "--data-dir", "NEW")...)
}

// committed returns the index of the newest entry that was certainly committed.
func (c *Candidate) committed() (index uint64) {
	if c.Report != nil {
		index = c.Report.State.ConsistentIndex
	}
	if c.Log != nil {
		index = max(index, min(c.Log.Commit, c.Log.Last))
	}
	return index
}

// firstDifference returns the index of the first entry that two directories have
// committed in different terms. Within one history, raft never does this.
func firstDifference(a, b *Candidate) (index uint64, differ bool) {
	both := min(a.committed(), b.committed())
	var at []uint64
	for _, c := range []*Candidate{a, b} {
		if c.Log != nil {
			for _, run := range c.Log.terms {
				at = append(at, run.first)
			}
		}
		if c.Report != nil {
			at = append(at, c.Report.State.ConsistentIndex)
		}
	}
	slices.Sort(at)
	for _, index := range append(at, both) {
		termA, knownA := a.termOf(index)
		termB, knownB := b.termOf(index)
		if index <= both && knownA && knownB && termA != termB {
			return index, true
		}
	}
	return 0, false
}

// termOf returns the term of an entry from the log, or else from the database.
func (c *Candidate) termOf(index uint64) (term uint64, known bool) {
	if c.Log != nil {
		term, known = c.Log.termOf(index)
		if known {
			return term, true
		}
	}
	if c.Report == nil || c.Report.DamageCount > 0 || c.Report.State.ConsistentIndex != index {
		return 0, false
	}
	return c.Report.State.Term, c.Report.State.Term > 0
}

// oneCluster returns ErrClusters if the logs belong to different clusters,
// because their entries cannot be compared.
func oneCluster(all []*Candidate) error {
	clusters := make(map[uint64]string)
	var found []string
	for _, c := range all {
		if c.Log != nil && c.Log.ClusterID != 0 {
			clusters[c.Log.ClusterID] = c.DataDir
		}
	}
	if len(clusters) > 1 {
		for cluster, dir := range clusters {
			found = append(found, dir+" has cluster ID "+output.ID(cluster))
		}
		slices.Sort(found)
		return fmt.Errorf("%w: %s", ErrClusters, strings.Join(found, ", "))
	}
	return nil
}

// newer reports whether the last entry of a is newer than that of b.
func newer(a, b *Candidate) bool {
	termA, indexA := a.LastEntry()
	termB, indexB := b.LastEntry()
	return cmp.Or(cmp.Compare(termA, termB), cmp.Compare(indexA, indexB), cmp.Compare(a.Report.Revision, b.Report.Revision)) > 0
}

// candidateOf reads one data directory. It stores every problem in the candidate,
// and returns an error only if ctx has ended or the files cannot be closed.
func candidateOf(ctx context.Context, p Place, wait time.Duration) (c *Candidate, err error) {
	c = &Candidate{DataDir: p.DataDir, WALDir: p.WALDir}
	d, err := openDatabaseOf(ctx, p.DataDir, wait)
	if err != nil {
		return candidateWithoutDatabase(ctx, p, err)
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	c.Report, err = d.File.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
	if err != nil {
		return candidateWithoutDatabase(ctx, p, err)
	}
	if c.Report.DamageCount > 0 {
		c.Problem = (&DamageError{First: c.Report.Damage[0], Count: c.Report.DamageCount}).Error()
	}
	if d.lock.DataDir == "" && p.WALDir == "" {
		c.IsFile, c.HasHash = true, d.File.Size%mvccdb.TrailerUnit != 0
		return c, nil
	}
	err = d.readLog(ctx, p.WALDir)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	c.Log = d.Log
	if err != nil { // a restore refuses this log
		c.LogError, c.NoLog = err.Error(), errors.Is(err, fs.ErrNotExist)
		c.Unread = c.NoLog || store.IsTransientRead(err) || errors.Is(err, fs.ErrPermission)
		if c.Problem == "" {
			c.Problem = c.LogError
		}
	}
	return c, nil
}

// candidateWithoutDatabase reads the write-ahead log of a directory whose database cannot be read, because the log may have
// the newest writes. cause is the error about the database.
func candidateWithoutDatabase(ctx context.Context, p Place, cause error) (*Candidate, error) {
	c := &Candidate{DataDir: p.DataDir, WALDir: p.WALDir, Problem: cause.Error(), Locked: errors.Is(cause, ErrLocked), Unread: true}
	if c.Locked || !datadir.Is(p.DataDir) {
		return c, context.Cause(ctx)
	}
	log, err := readLog(ctx, partsOf(p.DataDir).WAL(p.WALDir))
	if err != nil {
		c.LogError = err.Error()
		c.NoLog = errors.Is(err, fs.ErrNotExist)
		return c, context.Cause(ctx)
	}
	c.Log = log
	c.LogError = log.Damage
	isLost := errors.Is(cause, fs.ErrNotExist) || errors.Is(cause, mvccdb.ErrNotDatabase) || errors.Is(cause, mvccdb.ErrDamaged)
	c.Unread = !isLost
	return c, context.Cause(ctx)
}
