package rescue

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/raftlog"
)

// Source is a data directory, a database file or a snapshot.
type Source struct {
	Path   string
	WALDir string   // of a data directory; "" selects the usual place
	File   *os.File // if set, it is read instead of Path, and not closed
}

const noWAL = "the WAL is missing; if it is in another folder, set --wal-dir"

// source is an open Source.
type source struct {
	path  string
	files []*file
	log   *raftlog.Log // nil if there is none, or if it belongs to another history
	// isMember means that the source is known to belong to the history: it is the first one, or its WAL was joined.
	isMember bool
	// snapIndex is the highest index in the name of a .snap file. This entry was committed, even if the WAL has lost it.
	snapIndex uint64
	closers   []func() error
}

// file is a database file of a source.
type file struct {
	*mvccdb.Wreck
	path    string
	source  *source
	size    int64
	state   *mvccdb.State // of the newest tree in which it can be read, or empty
	found   []*mvccdb.DB  // see searchTrees
	scanned bool
	intact

	isInstalled bool // it is the database of a data directory
	isSummed    bool // its SHA-256 matches
	isRelated   bool // its source is no member, but its records are known to be of the history
	isRefuted   bool // its tree looks whole, but lacks keys
}

// open adds a source.
func (r *rescue) open(ctx context.Context, from Source) error {
	s := &source{path: from.Path, isMember: len(r.sources) == 0}
	r.sources = append(r.sources, s)
	r.first = r.sources[0]
	if from.File != nil {
		return r.addFile(ctx, s, from.Path, from.File)
	}
	info, err := os.Stat(from.Path)
	parts, notFound := datadir.Find(from.Path)
	switch {
	case err != nil:
		return err
	case info.IsDir() && notFound != nil && from.WALDir == "":
		return notFound
	case info.IsDir():
		err = r.openDatabases(ctx, s, parts)
	default:
		err = r.openFile(ctx, s, from.Path)
	}
	if err != nil || (!info.IsDir() && from.WALDir == "") {
		return err
	}
	dir := parts.WAL(from.WALDir)
	r.step("reading %s", dir)
	s.log, err = raftlog.Read(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) && from.WALDir == "" {
		r.damage(dir, noWAL)
		return nil
	}
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.log.Close)
	for _, f := range s.log.Faults {
		r.damage(f.File, fmt.Sprintf("byte %d: %s", f.Offset, f.What))
	}
	return nil
}

// openDatabases opens the database of a data directory, and those that a leader has sent and etcd has not installed yet.
func (r *rescue) openDatabases(ctx context.Context, s *source, parts datadir.Dir) error {
	switch err := r.openFile(ctx, s, parts.Database()); {
	case errors.Is(err, fs.ErrNotExist):
		r.damage(parts.Database(), "the database is missing")
	case errors.Is(err, mvccdb.ErrNotDatabase):
		r.damage(parts.Database(), "the file contains other data than a database")
	case err != nil:
		return err
	default:
		s.files[0].isInstalled = true
	}
	s.snapIndex = highestSnapIndex(parts)
	sent, _ := parts.Received() // the folder may be missing
	for _, path := range sent {
		if err := r.openFile(ctx, s, path); err != nil && !errors.Is(err, mvccdb.ErrNotDatabase) {
			return err
		}
	}
	return nil
}

// highestSnapIndex returns the highest index of the files TERM-INDEX.snap, or 0.
func highestSnapIndex(parts datadir.Dir) (highest uint64) {
	paths, _ := parts.RaftSnapshots() // the folder may be missing
	for _, path := range paths {
		var term, index uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "%016x-%016x.snap", &term, &index); err == nil {
			highest = max(highest, index)
		}
	}
	return highest
}

func (r *rescue) openFile(ctx context.Context, s *source, path string) error {
	handle, err := regular.Open(path)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, handle.Close)
	if r.opts.Lock != nil {
		if err := r.opts.Lock(handle); err != nil {
			return err
		}
	}
	return r.addFile(ctx, s, path, handle)
}

func (r *rescue) addFile(ctx context.Context, s *source, path string, handle *os.File) error {
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	f := &file{path: path, source: s, size: info.Size(), state: new(mvccdb.State)}
	f.Wreck, err = mvccdb.OpenWreck(handle, f.size)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.files = append(s.files, f)
	for _, d := range f.Damage {
		r.damage(path, d.Error())
	}
	if err := f.readState(ctx, f.Trees); err != nil || f.state.ConsistentIndex > 0 || f.size == 0 {
		return err
	}
	found, err := f.searchTrees(ctx)
	if err != nil {
		return err
	}
	return f.readState(ctx, found)
}

// readState sets f.state from the first tree that has one.
func (f *file) readState(ctx context.Context, trees []*mvccdb.DB) error {
	for _, tree := range trees {
		state, err := mvccdb.IntactState(ctx, tree)
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		if state.ConsistentIndex > 0 {
			f.state = state
			return nil
		}
	}
	return nil
}

// searchTrees returns the newest trees that no meta page names.
func (f *file) searchTrees(ctx context.Context) ([]*mvccdb.DB, error) {
	const most = 8 // the pages of older ones were reused
	if !f.scanned {
		found, err := f.FindTrees(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.path, err)
		}
		f.found, f.scanned = found[:min(len(found), most)], true
	}
	return f.found, nil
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
func (r *rescue) close() {
	for _, s := range r.sources {
		for _, closeFile := range s.closers {
			_ = closeFile()
		}
	}
}
