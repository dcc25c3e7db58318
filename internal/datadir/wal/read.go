package wal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// Read reads all segments in a folder. Damage is not an error. The error matches fs.ErrNotExist if there is no segment.
func Read(ctx context.Context, dir string) (*Log, error) {
	names, err := Files(dir)
	if err != nil {
		return nil, err
	}
	return read(ctx, dir, names)
}

// ReadFile reads one segment, whatever its name, as if it were a whole log.
func ReadFile(ctx context.Context, path string) (*Log, error) {
	return read(ctx, filepath.Dir(path), []string{path})
}

// Files returns the paths of the segments in a folder, oldest first. The error matches fs.ErrNotExist if there is none.
func Files(dir string) ([]string, error) {
	names, err := regular.WithEnding(dir, ".wal")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { // etcd ignores them too
		var sequence, index uint64
		_, err := fmt.Sscanf(filepath.Base(name), "%016x-%016x.wal", &sequence, &index)
		return err != nil
	})
	if len(names) == 0 {
		return nil, fmt.Errorf("%s contains no WAL: %w", dir, fs.ErrNotExist)
	}
	return names, nil
}

func read(ctx context.Context, dir string, names []string) (_ *Log, err error) {
	r := &reader{Log: &Log{Dir: dir, Commits: map[uint64]uint64{}, Parents: map[uint64]Position{}}}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.Close())
		}
	}()
	for _, name := range names {
		if err := r.open(name); err != nil {
			return nil, err
		}
	}
	for i, s := range r.segments {
		r.segment, r.isLast = s, i == len(names)-1
		if err := r.readSegment(ctx); err != nil {
			return nil, err
		}
	}
	hasBeginning := len(r.Entries) > 0 && r.Entries[0].Index == 1
	r.Founded = r.Founded && hasBeginning
	r.Restored = r.Restored && hasBeginning
	if commit := r.Commit(); commit > r.Last.Index && r.Hidden == 0 {
		r.fault(r.segment.end, Uncounted, fmt.Sprintf("it ends at entry %d, but records entry %d as committed, so its end is missing", r.Last.Index, commit))
	}
	return r.Log, nil
}

// reader fills a Log.
type reader struct {
	*Log
	segment *segment
	isLast  bool

	sum      uint32   // of all records so far
	chained  bool     // the next segment must begin with sum
	run      int      // first one of the entries after the last damage
	snapshot Position // the last raft snapshot after the last damage
	begun    bool     // Founded is decided
}

// open adds a segment. The IDs of the log are those of the newest segment that has any.
func (r *reader) open(name string) error {
	f, err := regular.Open(name)
	if err != nil {
		return err
	}
	s := &segment{file: f}
	r.segments = append(r.segments, s)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	s.size = info.Size()
	if m := s.metadata(); m != nil {
		r.MemberID, r.ClusterID = m.GetNodeID(), m.GetClusterID()
	}
	s.window = nil
	return s.err
}

// metadata returns the IDs in the second record of a segment, or nil.
func (s *segment) metadata() *pb.Metadata {
	first := s.recordAt(0)
	if first.wellFormed {
		s.second = first.end()
	}
	second, m := s.recordAt(first.end()), new(pb.Metadata)
	if first.size > 0 || !s.follows(second, first.sum) {
		return nil
	}
	if data, _ := s.dataOf(second); proto.Unmarshal(data, m) != nil {
		return nil
	}
	return m
}

func (r *reader) readSegment(ctx context.Context) error {
	s := r.segment
	defer func() { s.window = nil }()
	s.findEnd()
	if m := s.metadata(); m != nil && (m.GetNodeID() != r.MemberID || m.GetClusterID() != r.ClusterID) {
		r.fault(0, Uncounted, "the segment belongs to another member")
		r.unread(0, s.end, false)
		r.chained = false
		return s.err
	}
	if s.end == 0 {
		r.fault(0, Uncounted, "the segment is empty")
		r.chained = false
	}
	at := int64(0)
	for n := 0; at < s.end && s.err == nil; n++ {
		if n%1024 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		at = r.readRecord(at)
	}
	if r.isLast && at == s.size && s.size > segmentSize { // etcd truncates a full segment just before it begins the next one
		r.fault(at, Uncounted, nextSegmentMissing)
	}
	return s.err
}

// readRecord reads the record at an offset, and returns the offset of the next one.
func (r *reader) readRecord(at int64) (next int64) {
	s := r.segment
	rec := s.recordAt(at)
	if at == 0 && rec.wellFormed && rec.size == 0 {
		if r.chained && rec.sum != r.sum {
			r.fault(0, Uncounted, "the segment does not continue the previous one: records or a segment are missing")
		}
		r.sum = rec.sum
	}
	if !s.follows(rec, r.sum) {
		next = r.skip(rec, at)
		r.unread(at, next, r.Torn || (next == s.end && s.endsIn(rec, at)))
		return next
	}
	r.sum, r.chained = rec.sum, true
	data, _ := s.dataOf(rec)
	expected := rec.kind
	switch at {
	case 0:
		expected = wal.CrcType
	case s.second:
		expected = wal.MetadataType
	}
	if rec.kind != expected || !r.add(rec, data, at) { // the checksum does not cover the type
		r.fault(at, 1, fmt.Sprintf("the content of a record does not match its type %d", rec.kind))
		r.unread(at, rec.frameEnd, false)
	}
	return rec.frameEnd
}

// unread adds a span of the current segment.
func (r *reader) unread(from, to int64, unfinished bool) {
	s := r.segment
	r.Unread = append(r.Unread, Span{io.NewSectionReader(s.file, from, min(to, s.size)-from), from, unfinished})
}

// skip reports the damaged record at an offset, and returns the offset of the next intact one.
func (r *reader) skip(rec record, at int64) (next int64) {
	s := r.segment
	if r.isLast && s.isTorn(rec, at) {
		r.Torn = true
		return s.end
	}
	data, complete := s.dataOf(rec)
	computed := checksum(r.sum, data)
	if complete && rec.size > 0 && computed == rec.sum {
		r.fault(at, hiddenBy(rec), "the length or the header of a record is wrong")
		r.sum = rec.sum
		return rec.end()
	}
	const wrongSum = "the checksum (CRC) of a record is wrong"
	for _, sum := range []uint32{rec.sum, computed} { // either the data or the checksum is damaged
		if following := s.recordAt(rec.frameEnd); following.size > 0 && s.follows(following, sum) {
			r.fault(at, hiddenBy(rec), wrongSum)
			r.sum = sum
			return rec.frameEnd
		}
	}
	if rec.wellFormed && s.end <= rec.frameEnd && rec.frameEnd <= s.size {
		r.fault(at, hiddenBy(rec), wrongSum)
		r.sum = rec.sum
		return s.end
	}
	next, r.sum = s.resume(at)
	r.chained = next < s.end
	what := fmt.Sprintf("%d bytes cannot be read as records", next-at)
	if next == s.end && s.endsIn(rec, at) {
		what = "the file was cut short within a record"
	}
	r.fault(at, Uncounted, what)
	return next
}

// hiddenBy returns the number of entries in a single damaged record.
func hiddenBy(rec record) int {
	isOther := rec.kind == wal.StateType || rec.kind == wal.SnapshotType || rec.kind == wal.MetadataType
	if isOther && rec.size < sectorSize {
		return 0
	}
	return 1
}

// fault adds damage that hides at most this number of entries.
func (r *reader) fault(at int64, hidden int, what string) {
	r.Faults = append(r.Faults, &Fault{File: r.segment.file.Name(), Offset: at, What: what, Entries: len(r.Entries)})
	if hidden > 0 {
		r.Hidden = int(min(int64(r.Hidden)+int64(hidden), Uncounted))
		r.run, r.snapshot = len(r.Entries), Position{}
	}
}

// add adds an intact record, and reports whether its data matches its type.
func (r *reader) add(rec record, data []byte, at int64) bool {
	switch rec.kind {
	case wal.EntryType:
		e, ok := r.parseEntry(rec, data)
		if ok {
			r.addEntry(e, at)
		}
		return ok
	case wal.StateType:
		var s raftpb.HardState
		if proto.Unmarshal(data, &s) != nil || len(s.ProtoReflect().GetUnknown()) > 0 || s.GetTerm() == 0 {
			return false
		}
		r.addState(&s)
		return true
	case wal.SnapshotType:
		var s walpb.Snapshot
		if proto.Unmarshal(data, &s) != nil {
			return false
		}
		r.snapshot = Position{Index: s.GetIndex(), Term: s.GetTerm()}
		r.Commits[s.GetTerm()] = max(r.Commits[s.GetTerm()], s.GetIndex())
		r.Snapshots = append(r.Snapshots, Snapshot{r.snapshot, len(r.Entries)})
		if r.snapshot.Compare(r.Last) > 0 || r.snapshot.Index > r.Last.Index { // it also replaces uncommitted entries of a later term
			r.Last = r.snapshot
		}
		return true
	}
	return at == 0 || at == r.segment.second
}

// addState adds a hard state. The first one of a restored member has a vote in the first term, which has no election.
func (r *reader) addState(s *raftpb.HardState) {
	if !r.begun {
		r.begun = true
		r.Restored = s.GetTerm() == 1 && s.GetVote() != 0
		r.Founded = (s.GetTerm() == 1 && !r.Restored) || (s.GetTerm() > 1 && len(r.Faults) == 0)
	}
	r.Term = max(r.Term, s.GetTerm())
	r.Commits[s.GetTerm()] = max(r.Commits[s.GetTerm()], s.GetCommit())
}

// parseEntry decodes an entry without a copy of its data.
func (r *reader) parseEntry(rec record, data []byte) (e Entry, ok bool) {
	const typeField, termField, indexField, dataField = 1, 2, 3, 4
	e.segment = r.segment
	ok = eachField(data, func(num protowire.Number, number uint64, content []byte, end int) {
		switch num {
		case typeField:
			e.Type = raftpb.EntryType(min(number, 0xff))
		case termField:
			e.Term = number
		case indexField:
			e.Index = number
		case dataField:
			e.offset, e.Size, e.Sum = rec.data+int64(end-len(content)), uint32(len(content)), checksum(0, content)
		}
	})
	isKnown := e.Type == raftpb.EntryNormal || (e.Type == raftpb.EntryConfChange && e.Size > 0)
	return e, ok && isKnown && e.Term > 0 && e.Index > 0
}

// addEntry adds an entry. It replaces those with the same and higher indexes, unless damage is between them:
// what follows damage may be a copy of an older part of the log.
func (r *reader) addEntry(e Entry, at int64) {
	before, replaces := r.snapshot, false
	for i := len(r.Entries) - 1; i >= r.run; i-- {
		old := &r.Entries[i]
		if old.Index >= e.Index {
			old.Replaced, replaces = true, true
		} else if !old.Replaced {
			if old.Index > before.Index || before.Index >= e.Index {
				before = old.Position
			}
			break
		}
	}
	switch {
	case before.Index+1 == e.Index && before.Term < e.Term:
		r.Parents[e.Term] = before
	case before.Index+1 < e.Index && len(r.Entries) > r.run && !replaces:
		r.fault(at, Uncounted, fmt.Sprintf("entries %d to %d are missing", before.Index+1, e.Index-1))
	}
	if e.Compare(r.Last) > 0 || (replaces && r.Hidden == 0) {
		r.Last, r.Hidden = e.Position, 0
	}
	r.Entries = append(r.Entries, e)
}
