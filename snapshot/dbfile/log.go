package dbfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// LogState describes a write-ahead log, and how much of it the database contains.
type LogState struct {
	Dir          string
	Segments     int
	MemberID     uint64
	ClusterID    uint64
	Term, Commit uint64 // from the last hard state
	First, Last  uint64 // indexes of the first and the last valid entry; Last may be that of a raft snapshot
	LastTerm     uint64 // term of the entry at Last
	Applied      uint64 // index of the last entry that the database contains
	Torn         bool   // the last record is incomplete, for example after a power failure
	Damage       string // why the log could not be read to its end, "" if it could
	EntryBytes   int64  // size of all entries

	SnapshotIndex uint64 // index of the last raft snapshot in the log

	metadata []byte
	begins   uint64 // the database must contain all entries before this index
	sequence int    // number of entries and snapshots that were read
	terms    []termRun
	cuts     []logCut
}

// termRun describes consecutive entries with the same term. first is the index
// of the first one.
type termRun struct{ first, term uint64 }

// logCut means that later records replace all entries from index on that were
// read before sequence.
type logCut struct {
	sequence int
	index    uint64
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
func readLog(ctx context.Context, dir string) (l *LogState, err error) {
	w, err := openWalker(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	l = &LogState{Dir: dir, Segments: len(w.files)}
	l.Torn, err = w.walk(ctx, func(rec *walpb.Record) error {
		if err := l.note(rec); err != nil {
			return w.damage(err)
		}
		return nil
	})
	var damage *LogDamage
	if errors.As(err, &damage) {
		l.Damage, err = damage.Error(), nil
	}
	if err == nil && l.Damage == "" && l.metadata == nil {
		l.Damage = fmt.Sprintf("the write-ahead log in %s does not contain the IDs of its member and cluster", dir)
	}
	if err == nil && l.Damage == "" && l.Commit > l.Last && l.Last > 0 {
		l.Damage = fmt.Sprintf("the write-ahead log in %s ends at entry %d, but records entry %d as committed: its end is missing", dir, l.Last, l.Commit)
	}
	return l, err
}

// note adds the content of a record to l.
func (l *LogState) note(rec *walpb.Record) error {
	switch rec.GetType() {
	case wal.EntryType:
		var e raftpb.Entry
		if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
			return fmt.Errorf("cannot decode an entry: %w", err)
		}
		l.EntryBytes += int64(len(rec.GetData()))
		return l.addEntry(e.GetIndex(), e.GetTerm())
	case wal.StateType:
		var s raftpb.HardState
		if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
			return fmt.Errorf("cannot decode a hard state: %w", err)
		}
		l.Term, l.Commit = s.GetTerm(), s.GetCommit()
	case wal.MetadataType:
		return l.addMetadata(rec.GetData())
	case wal.SnapshotType:
		var s walpb.Snapshot
		if err := proto.Unmarshal(rec.GetData(), &s); err != nil {
			return fmt.Errorf("cannot decode a snapshot record: %w", err)
		}
		l.addSnapshot(s.GetIndex(), s.GetTerm())
	}
	return nil
}

// addMetadata stores the IDs of the cluster and the member, which every segment
// contains.
func (l *LogState) addMetadata(data []byte) error {
	var m etcdserverpb.Metadata
	if err := proto.Unmarshal(data, &m); err != nil {
		return fmt.Errorf("cannot decode the metadata: %w", err)
	}
	if l.metadata != nil && string(l.metadata) != string(data) {
		return errors.New("the segments belong to different members")
	}
	l.metadata = append([]byte{}, data...)
	l.MemberID, l.ClusterID = m.GetNodeID(), m.GetClusterID()
	return nil
}

// addEntry adds an entry. It replaces an earlier entry with the same index, and
// all entries after that one.
func (l *LogState) addEntry(index, term uint64) error {
	l.sequence++
	switch {
	case l.Last == 0 && len(l.terms) == 0:
		l.begins = index
	case index <= l.Last:
		l.cut(index)
	case index > l.Last+1:
		return fmt.Errorf("entries %d to %d are missing", l.Last+1, index-1)
	}
	if l.First == 0 || index < l.First {
		l.First = index
	}
	if n := len(l.terms); n == 0 || l.terms[n-1].term != term {
		l.terms = append(l.terms, termRun{index, term})
	}
	l.Last, l.LastTerm = index, term
	return nil
}

// addSnapshot adds a raft snapshot. If the log does not contain its last entry,
// the snapshot came from the leader and replaces the complete log.
func (l *LogState) addSnapshot(index, term uint64) {
	l.sequence++
	if index == 0 {
		return
	}
	l.SnapshotIndex = index
	if have, ok := l.termOf(index); ok && have == term {
		return
	}
	if index <= l.Last && index < l.begins {
		return // older than the entries of the log
	}
	l.cuts = append(l.cuts, logCut{l.sequence, 0})
	l.begins, l.terms = index+1, []termRun{{index, term}}
	l.First, l.Last, l.LastTerm = 0, index, term
}

// cut drops all entries from index on.
func (l *LogState) cut(index uint64) {
	l.cuts = append(l.cuts, logCut{l.sequence, index})
	for n := len(l.terms); n > 0 && l.terms[n-1].first >= index; n = len(l.terms) {
		l.terms = l.terms[:n-1]
	}
	l.Last = index - 1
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
	return term, true
}

// Entries calls visit with every valid entry after an index, in order. It reads
// the files again.
func (l *LogState) Entries(ctx context.Context, after uint64, visit func(*raftpb.Entry) error) (err error) {
	w, err := openWalker(l.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	sequence, expect := 0, after+1
	lowest := l.lowestCuts()
	_, err = w.walk(ctx, func(rec *walpb.Record) error {
		if t := rec.GetType(); t != wal.EntryType && t != wal.SnapshotType {
			return nil
		}
		sequence++
		if rec.GetType() != wal.EntryType {
			return nil
		}
		for len(lowest) > 0 && lowest[0].sequence <= sequence {
			lowest = lowest[1:]
		}
		var e raftpb.Entry
		if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
			return w.damage(err)
		}
		if e.GetIndex() <= after || (len(lowest) > 0 && e.GetIndex() >= lowest[0].index) {
			return nil
		}
		if e.GetIndex() != expect {
			return w.damage(fmt.Errorf("found entry %d, but expected entry %d", e.GetIndex(), expect))
		}
		expect++
		return visit(&e)
	})
	if err == nil && expect <= l.Last {
		err = fmt.Errorf("the write-ahead log in %s lacks entry %d", l.Dir, expect)
	}
	return err
}

// lowestCuts returns the cuts. The index of each cut is the lowest one of this
// cut and all later ones.
func (l *LogState) lowestCuts() []logCut {
	all := append([]logCut{}, l.cuts...)
	for i := len(all) - 2; i >= 0; i-- {
		all[i].index = min(all[i].index, all[i+1].index)
	}
	return all
}

// compareEntries compares the last entries of two logs like raft: first by
// term, then by index.
func compareEntries(termA, indexA, termB, indexB uint64) int {
	return cmp.Or(cmp.Compare(termA, termB), cmp.Compare(indexA, indexB))
}
