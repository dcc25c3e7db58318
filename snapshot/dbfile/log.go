package dbfile

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// LogState describes a write-ahead log, and how much of it the database contains.
type LogState struct {
	Dir          string
	Segments     int
	MemberID     uint64
	ClusterID    uint64
	Term, Commit uint64 // the highest ones that the member has recorded
	First, Last  uint64 // indexes of the first and the last valid entry; Last may be that of a raft snapshot
	LastTerm     uint64 // term of the entry at Last
	Applied      uint64 // index of the last entry that the database contains
	Torn         bool   // the last record is incomplete, for example after a power failure
	Damage       string // why the log could not be read to its end, "" if it could
	EntryBytes   int64  // size of the data of all entries

	SnapshotIndex uint64 // index of the last raft snapshot in the log

	begins uint64 // the database must contain all entries before this index
	terms  []termRun
	// lastRequest is the newest entry that may be a write, also after damage. The entry with which a leader begins its term is not one.
	lastRequest wal.Position
}

// termRun describes consecutive entries with the same term. first is the index
// of the first one. The term is 0 after damage.
type termRun struct{ first, term uint64 }

// logDamage means that a write-ahead log is damaged before its end.
type logDamage struct {
	File   string
	Offset int64
	What   string
}

func (e *logDamage) Error() string {
	return (&wal.Fault{File: e.File, Offset: e.Offset, What: e.What}).Error()
}

// Unapplied returns the number of entries that the database does not contain.
func (l *LogState) Unapplied() uint64 {
	if l.Last <= l.Applied {
		return 0
	}
	return l.Last - l.Applied
}

// BeyondCommit returns the number of unapplied entries that the member did not
// record as committed.
func (l *LogState) BeyondCommit() uint64 {
	if known := max(l.Commit, l.Applied); l.Last > known {
		return l.Last - known
	}
	return 0
}

// readLog reads all segments in a directory. It reports damage in
// LogState.Damage, not as an error.
func readLog(ctx context.Context, dir string) (*LogState, error) {
	log, err := wal.Read(ctx, dir)
	if err != nil {
		return nil, err
	}
	after, entries := log.Valid()
	l := &LogState{
		Dir: dir, Segments: log.Segments(), MemberID: log.MemberID, ClusterID: log.ClusterID,
		Term: log.Term, Commit: log.Commit(), Torn: log.Torn, begins: after.Index + 1,
	}
	if after.Term > 0 {
		l.extend(after)
	}
	for _, e := range entries {
		l.extend(e.Position)
		l.First = l.begins
		l.EntryBytes += int64(e.Size)
	}
	for _, e := range log.Entries {
		isRequest := e.Type == raftpb.EntryNormal && e.Size > 0
		isNewer := !e.Replaced && e.Compare(l.lastRequest) > 0
		if isRequest && isNewer {
			l.lastRequest = e.Position
		}
	}
	for _, s := range log.Snapshots {
		l.SnapshotIndex = s.Index
	}
	switch {
	case len(log.Faults) > 0:
		l.Damage = log.Faults[0].Error()
		if log.Last.Index > l.Last { // another member is not the best one if it lacks these entries
			l.terms = append(l.terms, termRun{first: l.Last + 1})
			l.extend(log.Last)
		}
	case log.MemberID == 0 && log.ClusterID == 0:
		l.Damage = fmt.Sprintf("the write-ahead log in %s does not contain the IDs of its member and cluster", dir)
	}
	return l, log.Close()
}

// extend makes an entry the last one.
func (l *LogState) extend(to wal.Position) {
	if n := len(l.terms); n == 0 || l.terms[n-1].term != to.Term {
		l.terms = append(l.terms, termRun{to.Index, to.Term})
	}
	l.Last, l.LastTerm = to.Index, to.Term
}

// termOf returns the term of a valid entry.
func (l *LogState) termOf(index uint64) (term uint64, ok bool) {
	if len(l.terms) == 0 || index < l.terms[0].first || index > l.Last {
		return 0, false
	}
	for _, r := range l.terms {
		if r.first <= index {
			term = r.term
		}
	}
	return term, term > 0
}

// Entries calls visit with every valid entry after an index, in order. It reads
// the files again.
func (l *LogState) Entries(ctx context.Context, after uint64, visit func(*raftpb.Entry) error) (err error) {
	log, err := wal.Read(ctx, l.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	_, entries := log.Valid()
	next := after + 1
	for _, e := range entries {
		if e.Index != next {
			continue
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		loaded, err := e.Load()
		if err != nil {
			return err
		}
		if err := visit(loaded); err != nil {
			return err
		}
		next++
	}
	if len(log.Faults) > 0 {
		f := log.Faults[0]
		return &logDamage{File: f.File, Offset: f.Offset, What: f.What}
	}
	if next <= l.Last {
		return fmt.Errorf("the write-ahead log in %s lacks entry %d", l.Dir, next)
	}
	return nil
}
