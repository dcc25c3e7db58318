package rescue

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Source is a data directory, a database file or a snapshot.
type Source struct {
	Path   string
	WALDir string   // of a data directory; "" selects the usual place
	File   *os.File // if set, it is read instead of Path, and not closed
}

const noWAL = "the WAL is missing; if it is in another directory, set --wal-dir"

// source is an open Source.
type source struct {
	path   string
	files  []*file
	log    *wal.Log  // nil if it has no readable entry
	damage []Finding // that was found when it was opened
	// snapIndex is the highest index in the name of a .snap file. This entry was committed, even if the WAL has lost it.
	snapIndex uint64
	// hasFirstSnap means that the .snap file of a restore is still there, so the folder snap has never been deleted.
	hasFirstSnap bool

	lock    func(*os.File) error // see Options.Lock
	closers []func() error
}

// file is a database file of a source.
type file struct {
	*mvccdb.DamagedFile
	pages
	path        string
	source      *source
	size        int64
	isInstalled bool          // it is the database of a data directory
	state       *mvccdb.State // from the newest tree in which it can be read, or empty
	found       []*mvccdb.DB  // the newest trees that no meta page names, if a meta page is lost
}

// open opens a source. Damage is not an error.
func open(ctx context.Context, from Source, lock func(*os.File) error) (_ *source, err error) {
	s := &source{path: from.Path, lock: lock}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if from.File != nil {
		return s, s.addFile(ctx, from.Path, from.File)
	}
	info, err := os.Stat(from.Path)
	if err != nil {
		return nil, err
	}
	parts, notFound := datadir.Find(from.Path)
	switch {
	case !info.IsDir():
		err = s.openFile(ctx, from.Path)
	case notFound != nil && from.WALDir == "":
		return nil, notFound
	default:
		err = s.openDatabases(ctx, parts)
	}
	hasWAL := info.IsDir() || from.WALDir != ""
	if err != nil || !hasWAL {
		return s, err
	}
	dir := parts.WAL(from.WALDir)
	err = s.openLog(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) && from.WALDir == "" {
		s.note(dir, noWAL)
		return s, nil
	}
	return s, err
}

func (s *source) note(path, what string) { s.damage = append(s.damage, Finding{path, what}) }

// openLog reads the WAL, and keeps it unless it is empty or was written by a member that the database does not know.
func (s *source) openLog(ctx context.Context, dir string) error {
	log, err := wal.Read(ctx, dir)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, log.Close)
	for _, f := range log.Faults {
		s.note(f.File, fmt.Sprintf("byte %d: %s", f.Offset, f.What))
	}
	if len(log.Entries) == 0 {
		return nil
	}
	isKnown, err := s.knowsWriterOf(log)
	if isKnown {
		s.log = log
	} else {
		s.note(log.Dir, "the WAL belongs to member "+output.ID(log.MemberID)+", which is not in the database")
	}
	return err
}

// knowsWriterOf reports whether the database has the member that wrote a WAL, gets it from a later entry, or cannot tell.
func (s *source) knowsWriterOf(log *wal.Log) (bool, error) {
	hasWriter := func(f *file) bool { return slices.Contains(f.state.MemberIDs(), log.MemberID) }
	hasAllMembers := func(f *file) bool {
		mayBeOfOldCluster := log.Restored && mvccdb.HasTrailer(f.size) // the restored backup was copied over the database
		return len(f.state.Members) > 0 && len(f.state.Damage) == 0 && !mayBeOfOldCluster
	}
	canTell := log.MemberID != 0 && slices.ContainsFunc(s.files, hasAllMembers)
	if !canTell || slices.ContainsFunc(s.files, hasWriter) {
		return true, nil
	}
	for i := range log.Entries {
		if e := &log.Entries[i]; e.Type == raftpb.EntryConfChange && e.Index > s.appliedIndex() {
			request, err := e.Request()
			if err != nil || request.Change.GetNodeId() == log.MemberID {
				return true, err
			}
		}
	}
	return false, nil
}

// openDatabases opens the database of a data directory, and those that a leader has sent and etcd has not installed yet.
func (s *source) openDatabases(ctx context.Context, parts datadir.Dir) error {
	switch err := s.openFile(ctx, parts.Database()); {
	case errors.Is(err, fs.ErrNotExist):
		s.note(parts.Database(), "the database is missing")
	case errors.Is(err, mvccdb.ErrNotDatabase):
		s.note(parts.Database(), "the file contains other data than a database")
	case err != nil:
		return err
	default:
		s.files[0].isInstalled = true
	}
	s.readSnapNames(parts)
	sent, _ := parts.Received() // the folder may be missing
	for _, path := range sent {
		if err := s.openFile(ctx, path); err != nil && !errors.Is(err, mvccdb.ErrNotDatabase) {
			return err
		}
	}
	return nil
}

// readSnapNames reads the names of the files TERM-INDEX.snap. Only a restore writes one of term 1.
func (s *source) readSnapNames(parts datadir.Dir) {
	paths, _ := parts.RaftSnapshots() // the folder may be missing
	for _, path := range paths {
		var term, index uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "%016x-%016x.snap", &term, &index); err == nil {
			s.snapIndex = max(s.snapIndex, index)
			s.hasFirstSnap = s.hasFirstSnap || term == 1
		}
	}
}

func (s *source) openFile(ctx context.Context, path string) error {
	handle, err := regular.Open(path)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, handle.Close)
	if s.lock != nil {
		if err := s.lock(handle); err != nil {
			return err
		}
	}
	return s.addFile(ctx, path, handle)
}

func (s *source) addFile(ctx context.Context, path string, handle *os.File) error {
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	f := &file{path: path, source: s, size: info.Size(), state: new(mvccdb.State)}
	f.DamagedFile, err = mvccdb.OpenDamagedFile(handle, f.size)
	if err == nil {
		err = f.findState(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.files = append(s.files, f)
	for _, d := range f.Damage {
		s.note(path, d.Error())
	}
	return nil
}

// findState sets f.state, and searches the file for further trees if the meta pages do not lead to one.
func (f *file) findState(ctx context.Context) error {
	const most = 8 // the pages of older trees were reused
	if err := f.readState(ctx, f.Trees); err != nil {
		return err
	}
	hasState := f.state.ConsistentIndex > 0
	hasLostMetaPage := len(f.Damage) > 0 && len(f.Trees) < 2
	if hasState && !hasLostMetaPage {
		return nil
	}
	found, err := f.FindTrees(ctx)
	f.found = found[:min(len(found), most)]
	if err != nil || hasState {
		return err
	}
	return f.readState(ctx, f.found)
}

// readState sets f.state from the first tree that has one.
func (f *file) readState(ctx context.Context, trees []*mvccdb.DB) error {
	for _, tree := range trees {
		state, err := mvccdb.IntactState(ctx, tree)
		if err != nil {
			return err
		}
		if state.ConsistentIndex > 0 {
			f.state = state
			return nil
		}
	}
	return nil
}

// memberID returns the member that wrote the WAL of a source, or 0 if it is unknown.
func (s *source) memberID() uint64 {
	if s.log == nil {
		return 0
	}
	return s.log.MemberID
}

// appliedIndex returns the index of the last entry that a database of the source claims to contain.
func (s *source) appliedIndex() (index uint64) {
	for _, f := range s.files {
		index = max(index, f.state.ConsistentIndex)
	}
	return index
}

// close ignores errors, because nothing was written.
func (s *source) close() {
	for _, closeFile := range s.closers {
		_ = closeFile()
	}
}
