package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// A move renames something that was built to its final place.
type move struct {
	from     *dirfd.Dir
	fromName string
	to       *dirfd.Dir
	toName   string
}

// moves returns the moves that put the member in place, the log first.
func (t *stagedDir) moves() []move {
	member := move{t.folder.Dir(), dbfile.MemberDir, t.at, dbfile.MemberDir}
	switch {
	case t.walFolder != nil:
		return []move{{t.walFolder.Dir(), stagedLog, t.walAt, filepath.Base(t.wal)}, member}
	case t.walBeside:
		return []move{{t.folder.Dir(), stagedLog, t.at, filepath.Base(t.wal)}, member}
	}
	return []move{member}
}

// commit sets the owner of the member, and moves it into place. If a move
// fails, it undoes the earlier ones.
func (t *stagedDir) commit(opts Options) error {
	if opts.Owner != nil {
		if err := t.chown(*opts.Owner); err != nil {
			return err
		}
	}
	if err := t.syncDirs(); err != nil {
		return err
	}
	now := t.freeAsideTime(opts.Now())
	var undo []func() error
	for _, m := range t.moves() {
		back, err := t.place(m, now, opts.MoveAside)
		undo = append(undo, back...)
		if err == nil {
			err = m.to.Sync() // after a power failure, no member may exist without its log
			opts.Log.Debug(logPlaced, zap.String("path", filepath.Join(m.to.Path(), m.toName)))
		}
		if err != nil {
			for i := range undo {
				err = errors.Join(err, undo[len(undo)-1-i]())
			}
			return fmt.Errorf("move the member into place: %w", err)
		}
	}
	t.done = true
	if t.created {
		return wholefile.SyncDir(filepath.Dir(t.dir))
	}
	return nil
}

// freeAsideTime returns the time for the names of what is moved aside. It adds a number if an earlier
// restore has used the same second.
func (t *stagedDir) freeAsideTime(now time.Time) string {
	second := now.UTC().Format(asideTime)
	for name, n := second, 2; ; name, n = fmt.Sprintf("%s-%d", second, n), n+1 {
		taken := false
		for _, m := range t.moves() {
			_, err := m.to.Lstat(m.toName + asideInfix + name)
			taken = taken || err == nil
		}
		if !taken {
			return name
		}
	}
}

// place makes a move. If the place is taken, it first moves aside what is there,
// or returns an error without moveAside. It returns functions that undo the
// changes, even if it fails.
func (t *stagedDir) place(m move, now string, moveAside bool) (undo []func() error, err error) {
	to := filepath.Join(m.to.Path(), m.toName)
	if _, err := m.to.Lstat(m.toName); err == nil {
		if !moveAside {
			return nil, fmt.Errorf("%w: %s was created during the restore", ErrNotEmpty, to)
		}
		aside := m.toName + asideInfix + now
		if err := m.to.RenameNew(m.toName, m.to, aside); err != nil {
			return nil, err
		}
		t.moved = append(t.moved, to+asideInfix+now)
		undo = append(undo, func() error { return m.to.RenameNew(aside, m.to, m.toName) })
	}
	if err := m.from.RenameNew(m.fromName, m.to, m.toName); err != nil {
		return undo, err
	}
	return append(undo, func() error { return m.to.RenameNew(m.toName, m.from, m.fromName) }), nil
}

// chown sets the owner of all files that were built.
func (t *stagedDir) chown(o owner.IDs) error {
	roots := []string{filepath.Join(t.stage, dbfile.MemberDir)}
	if !t.walInside() {
		roots = append(roots, t.stagedWAL())
	}
	if t.created {
		if err := t.at.Chown(o.UID, o.GID); err != nil {
			return fmt.Errorf("set the owner: %w", err)
		}
	}
	for _, root := range roots {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return os.Lchown(path, o.UID, o.GID)
		})
		if err != nil {
			return fmt.Errorf("set the owner: %w", err)
		}
	}
	return nil
}

// syncDirs syncs the directories that were built, so their files survive a power
// failure.
func (t *stagedDir) syncDirs() error {
	for _, dir := range []string{t.snapDir(), t.stagedWAL(), filepath.Join(t.stage, dbfile.MemberDir)} {
		if t.noWAL && dir == t.stagedWAL() {
			continue
		}
		if err := wholefile.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
