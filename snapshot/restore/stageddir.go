package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// Names inside a target directory.
const (
	asideInfix   = datadir.AsideInfix
	asideTime    = datadir.AsideLayout
	stagePrefix  = ".etcdkit-restore-"
	stagedLog    = "wal" // name of a write-ahead log that is built beside the member directory
	lostAndFound = "lost+found"
	// logPlaced is logged after each move into place.
	logPlaced = "moved into place"
)

// stages returns the kind of the temporary folders in which restores build.
func stages() scratch.Kind { return scratch.Kind{Prefix: stagePrefix, Marker: "in-use"} }

// stagedDir is a data directory that a restore builds. Everything is built in a
// stage, a temporary folder inside the target, because the target may be a mount
// point, which cannot be replaced by a rename. The target and the parent of a WAL
// directory outside it are opened once. All files are reached through the handles
// of the stages.
type stagedDir struct {
	dir, wal  string
	at        *dirfd.Dir      // handle of dir
	folder    *scratch.Folder // the stage, in dir
	stage     string          // path of the stage, valid even if the stage is renamed
	walBelow  string          // path of the WAL directory relative to the member directory, "" if it is outside
	walBeside bool            // the WAL directory is in dir, beside the member directory
	walAt     *dirfd.Dir      // parent of a WAL directory outside dir, else nil
	walFolder *scratch.Folder // the stage of such a log, in walAt
	noWAL     bool            // see Options
	created   bool            // the restore has created dir
	done      bool            // the member is in place
	moved     []string        // new paths of what was moved aside
	left      []scratch.Left  // folders that look like old stages, but may belong to somebody else
}

// openStagedDir checks the target and creates a stage in it. size is the number
// of bytes that the restore writes.
func openStagedDir(ctx context.Context, opts Options, size int64) (_ *stagedDir, err error) {
	t := &stagedDir{dir: opts.DataDir, wal: opts.WALDir, noWAL: opts.NoWAL}
	if t.wal == "" {
		t.wal = filepath.Join(t.dir, dbfile.MemberDir, "wal")
	}
	if err := t.placeWAL(); err != nil {
		return nil, err
	}
	if err := t.checkEmpty(opts.MoveAside); err != nil {
		return nil, err
	}
	if _, err := os.Stat(t.dir); errors.Is(err, fs.ErrNotExist) {
		t.created = true
	}
	if err := os.MkdirAll(t.dir, fileutil.PrivateDirMode); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, t.close())
		}
	}()
	if err := t.openDirectories(); err != nil {
		return nil, err
	}
	if err := t.sweepStages(); err != nil {
		return nil, err
	}
	if err := t.checkFreeSpace(ctx, size); err != nil {
		return nil, hint.Replace(err, "free some space, or restore to another filesystem")
	}
	return t, t.named(t.makeStage())
}

// placeWAL finds the place of the WAL directory relative to the data directory,
// even if their paths have different forms.
func (t *stagedDir) placeWAL() error {
	dir, err := filepath.Abs(t.dir)
	if err != nil {
		return err
	}
	wal, err := filepath.Abs(t.wal)
	if err != nil {
		return err
	}
	member := filepath.Join(dir, dbfile.MemberDir)
	if wal == dir || wal == member || wal == filepath.Join(member, "snap") {
		return hint.With(fmt.Errorf("invalid WAL directory %s: the member stores other files there", t.wal), "choose a directory that contains nothing else")
	}
	if below, err := filepath.Rel(member, wal); err == nil && filepath.IsLocal(below) {
		t.walBelow = below
	}
	t.walBeside = filepath.Dir(wal) == dir
	return nil
}

// openDirectories opens the target, and the parent of a WAL directory outside it.
func (t *stagedDir) openDirectories() (err error) {
	t.at, err = dirfd.Open(t.dir)
	if err != nil {
		return fmt.Errorf("open the data directory: %w", err)
	}
	if t.walInside() || t.walBeside {
		return nil
	}
	parent := filepath.Dir(t.wal)
	if err := os.MkdirAll(parent, fileutil.PrivateDirMode); err != nil {
		return fmt.Errorf("create the parent of the WAL directory: %w", err)
	}
	t.walAt, err = dirfd.Open(parent)
	if err != nil {
		return fmt.Errorf("open the parent of the WAL directory: %w", err)
	}
	return nil
}

// makeStage creates the stages, and the member directory in them.
func (t *stagedDir) makeStage() (err error) {
	t.folder, err = stages().NewIn(t.at)
	if err != nil {
		return fmt.Errorf("create a temporary directory in the data directory: %w", err)
	}
	t.stage = t.folder.Through()
	if t.walAt != nil {
		t.walFolder, err = stages().NewIn(t.walAt)
		if err != nil {
			return fmt.Errorf("create a temporary directory beside the WAL directory: %w", err)
		}
	}
	if err := os.MkdirAll(filepath.Join(t.stage, dbfile.MemberDir, "snap"), fileutil.PrivateDirMode); err != nil {
		return fmt.Errorf("create the data directory: %w", err)
	}
	return nil
}

func (t *stagedDir) database() string { return filepath.Join(t.snapDir(), "db") }
func (t *stagedDir) snapDir() string  { return filepath.Join(t.stage, dbfile.MemberDir, "snap") }

// stagedWAL returns the path where the write-ahead log is built.
func (t *stagedDir) stagedWAL() string {
	switch {
	case t.walFolder != nil:
		return filepath.Join(t.walFolder.Through(), stagedLog)
	case t.walBeside:
		return filepath.Join(t.stage, stagedLog)
	}
	return filepath.Join(t.stage, dbfile.MemberDir, t.walBelow)
}

// walInside reports whether the WAL directory is inside the member directory.
func (t *stagedDir) walInside() bool { return t.walBelow != "" }

// besideMember reports whether name, in the target, is the WAL directory and can
// be moved aside, or is one that was moved aside earlier.
func (t *stagedDir) besideMember(name string, moveAside bool) bool {
	wal := filepath.Base(t.wal)
	return t.walBeside && ((name == wal && moveAside) || strings.HasPrefix(name, wal+asideInfix))
}

// checkEmpty returns ErrNotEmpty if the target is not empty. It ignores
// lost+found, the stages of interrupted restores, and what earlier restores moved
// aside. With moveAside, it accepts a member that no etcd uses, and other files.
func (t *stagedDir) checkEmpty(moveAside bool) error {
	entries, err := os.ReadDir(t.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w or cannot be read: %w", ErrNotEmpty, err)
	}
	for _, e := range entries {
		name := e.Name()
		switch {
		case name == lostAndFound, strings.HasPrefix(name, stagePrefix), strings.HasPrefix(name, dbfile.MemberDir+asideInfix), t.besideMember(name, moveAside):
		case name == dbfile.MemberDir && moveAside:
			if err := refuseInUse(t.dir); err != nil {
				return err
			}
		case name == dbfile.MemberDir && errors.Is(refuseInUse(t.dir), ErrInUse):
			return hint.With(fmt.Errorf("%w: %w: %s", ErrNotEmpty, ErrInUse, t.dir), "choose another --data-dir; to replace this member, first stop its etcd")
		case name == dbfile.MemberDir:
			return hint.With(fmt.Errorf("%w: %s contains a member", ErrNotEmpty, t.dir), "add --move-aside to keep the old member as %s%s<time>", dbfile.MemberDir, asideInfix)
		case moveAside: // not a file of etcd, so it stays where it is
		default:
			return hint.With(fmt.Errorf("%w: %s contains %q", ErrNotEmpty, t.dir, name),
				"choose a directory that is empty or does not exist, or add --move-aside to restore beside the files that are there")
		}
	}
	if t.walInside() {
		return nil
	}
	if moveAside {
		return mayMoveLog(t.wal)
	}
	if _, err := os.Stat(t.wal); err == nil {
		if err := mayMoveLog(t.wal); errors.Is(err, ErrInUse) {
			return fmt.Errorf("%w exists: %w", ErrWALDirExists, err)
		}
		return hint.With(fmt.Errorf("%w %s exists", ErrWALDirExists, t.wal), "add --move-aside to keep it under another name")
	}
	return nil
}

// checkFreeSpace returns an error if size bytes and the first file of the write-ahead log do not fit.
func (t *stagedDir) checkFreeSpace(ctx context.Context, size int64) error {
	size = min(max(size, 0), 1<<62) // a manifest may claim any size
	switch {
	case t.noWAL:
		return freespace.Check(ctx, t.dir, size)
	case t.walAt == nil:
		return checkWithWAL(ctx, t.dir, size)
	}
	if err := freespace.Check(ctx, t.dir, size); err != nil {
		return err
	}
	return checkWithWAL(ctx, t.walAt.Path(), 0)
}

// checkWithWAL counts one file of the WAL as needed. An open WAL also takes the next one if that fits, so both count for
// the reserve.
func checkWithWAL(ctx context.Context, dir string, size int64) error {
	if err := freespace.Check(freespace.WithReserve(ctx, nil), dir, size+wal.SegmentSizeBytes); err != nil {
		return err
	}
	return freespace.Keep(ctx, dir, size+2*wal.SegmentSizeBytes)
}

// sweepStages removes the stages of interrupted restores.
func (t *stagedDir) sweepStages() error {
	for _, dir := range []*dirfd.Dir{t.at, t.walAt} {
		if dir == nil {
			continue
		}
		left, err := stages().SweepIn(dir)
		if err != nil {
			return fmt.Errorf("remove the files of an interrupted restore: %w", err)
		}
		t.left = append(t.left, left...)
	}
	return nil
}

// close removes the stages. If the restore failed, it also removes a target that
// it has created.
func (t *stagedDir) close() error {
	var errs []error
	for _, f := range []*scratch.Folder{t.folder, t.walFolder} {
		if f != nil {
			errs = append(errs, f.Remove())
		}
	}
	for _, dir := range []*dirfd.Dir{t.at, t.walAt} {
		if dir != nil {
			errs = append(errs, dir.Close())
		}
	}
	if t.created && !t.done {
		_ = dirfd.RemoveFolder(t.dir) // only if empty
	}
	return errors.Join(errs...)
}

// named replaces the paths of handles in err by readable paths. If err is a
// system error without the path of the target, it adds this path.
func (t *stagedDir) named(err error) error {
	for _, f := range []*scratch.Folder{t.folder, t.walFolder} {
		if f != nil {
			err = f.Dir().Named(err)
		}
	}
	if err == nil {
		return nil
	}
	if errno := syscall.Errno(0); errors.As(err, &errno) && !strings.Contains(err.Error(), t.dir) {
		return fmt.Errorf("restore to %s: %w", t.dir, err)
	}
	return err
}
