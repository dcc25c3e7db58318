// Package wal reads the write-ahead log (WAL) of an etcd member. Unlike etcd, it continues after damage. It
// returns only records whose checksum is right, and says what the damage may hide. It never changes a file.
package wal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"go.etcd.io/raft/v3/raftpb"
)

// Position identifies an entry in the history of a cluster.
type Position struct{ Index, Term uint64 }

// Compare orders the ends of logs like raft: by term, then by index.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// Log describes a WAL. Its files stay open until Close.
type Log struct {
	Dir                 string
	MemberID, ClusterID uint64  // 0 if they cannot be read
	Entries             []Entry // in the order of the files
	Snapshots           []Snapshot
	Faults              []*Fault
	Unread              []Span
	Torn                bool // the last record is incomplete, so it was never acknowledged; etcd drops it

	Last Position // the newest entry or raft snapshot
	// Hidden is the largest number of entries after Last that damage may hide, or Uncounted.
	Hidden int
	Term   uint64 // the highest one that the member has seen
	// Commits says for each term up to which index the log of its leader is known to be committed.
	Commits map[uint64]uint64
	// Parents contains for each term the entry before its first one, if no damage is between both.
	Parents map[uint64]Position
	// Founded means that the log begins with a new, empty cluster, and not with a restore.
	Founded bool
	// Restored means that the log begins with a restore. Both are false if its beginning is purged or damaged.
	Restored bool

	segments []*segment
}

// Uncounted is Log.Hidden if damage may hide any number of entries.
const Uncounted = math.MaxInt32

// Commit returns the highest index that the member knew to be committed.
func (l *Log) Commit() (index uint64) {
	for _, c := range l.Commits {
		index = max(index, c)
	}
	return index
}

// Segments returns the number of files.
func (l *Log) Segments() int { return len(l.segments) }

// Close closes the files.
func (l *Log) Close() (err error) {
	for _, s := range l.segments {
		err = errors.Join(err, s.file.Close())
	}
	return err
}

// Fault is a damaged place in a log. etcd refuses to start with it, or drops what follows.
type Fault struct {
	File    string
	Offset  int64
	What    string
	Entries int // number of Log.Entries before it
}

func (f *Fault) Error() string {
	return fmt.Sprintf("the WAL is damaged at byte %d of %s: %s", f.Offset, f.File, f.What)
}

// nextSegmentMissing is Fault.What of a log that ends with a full segment. The files do not tell the two causes apart.
const nextSegmentMissing = "the segment is full, and the next one is missing: probably the disk was full, or else it was deleted"

// EndsAsOnFullDisk reports whether the only fault of the log is that its last segment is full. etcd exits at that place if it
// cannot allocate the next segment. It has then lost nothing, and starts again when the disk has room.
func (l *Log) EndsAsOnFullDisk() bool {
	return len(l.Faults) == 1 && l.Faults[0].What == nextSegmentMissing
}

// Span is a part of a file that is neither intact records nor the zeros after them. It can be read until Log.Close.
type Span struct {
	*io.SectionReader
	Offset int64
	// Unfinished means that it is the beginning of one record, after which the file has no data.
	Unfinished bool
}

// Snapshot is the record of a raft snapshot, which the member has taken or received from its leader.
type Snapshot struct {
	Position
	Entries int // number of Log.Entries before it
}

// Entry is the place of an entry in a log.
type Entry struct {
	Position
	Size     uint32 // of its data, in bytes
	Sum      uint32 // checksum of its data, which is the same in all members
	Type     raftpb.EntryType
	Replaced bool // it was never committed, and a later leader has overwritten it

	segment *segment
	offset  int64 // of its data
}

// Load reads the entry from its file.
func (e *Entry) Load() (*raftpb.Entry, error) {
	data := make([]byte, e.Size)
	if _, err := e.segment.file.ReadAt(data, e.offset); err != nil {
		return nil, fmt.Errorf("read entry %d: %w", e.Index, err)
	}
	if checksum(0, data) != e.Sum {
		return nil, fmt.Errorf("read entry %d: %s has changed meanwhile", e.Index, e.segment.file.Name())
	}
	return &raftpb.Entry{Type: e.Type.Enum(), Index: new(e.Index), Term: new(e.Term), Data: data}, nil
}

// Request reads and decodes the entry.
func (e *Entry) Request() (Request, error) {
	loaded, err := e.Load()
	if err != nil {
		return Request{}, err
	}
	return Decode(loaded)
}

// checksum continues the checksum of all earlier records.
func checksum(before uint32, data []byte) uint32 {
	return crc32.Update(before, crc32.MakeTable(crc32.Castagnoli), data)
}

// EachWrite calls visit with the writes of all entries that were not replaced.
func (l *Log) EachWrite(ctx context.Context, visit func(*Entry, Write)) error {
	for i := range l.Entries {
		e := &l.Entries[i]
		if e.Replaced {
			continue
		}
		loaded, err := e.Load()
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		request, _ := Decode(loaded) // such an entry writes nothing
		for _, w := range request.Writes() {
			visit(e, w)
		}
	}
	return nil
}
