package dbfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
)

const databaseName = "db"

// privateFolders are the folders of private databases. Their names must not begin with
// db.tmp: etcd deletes such files when it starts, and fails if it cannot.
func privateFolders() scratch.Kind { return scratch.Kind{Prefix: ".etcdkit-db-", Marker: "in-use"} }

// private is a database with a second name, in a folder that only this process can
// change. etcd's packages open, create and rename files by path, and in the folder of
// another user a path may lead elsewhere a moment later.
type private struct {
	home   *dirfd.Dir      // the folder of the database
	folder *scratch.Folder // the private one, in home
	work   *dirfd.Dir      // the one of both in which etcd's packages work
	shown  string          // the path of the database, for messages
}

// openPrivate gives the database of a data directory its second name.
func openPrivate(dataDir string) (_ *private, err error) {
	p := &private{shown: PathIn(dataDir)}
	p.home, err = openHome(dataDir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.close())
		}
	}()
	if _, err := privateFolders().SweepIn(p.home); err != nil { // foreign entries are ignored here
		return nil, err
	}
	p.folder, err = privateFolders().NewIn(p.home)
	if err != nil {
		return nil, fmt.Errorf("create a directory beside the database: %w", err)
	}
	p.work = p.folder.Dir()
	if err := p.home.Link(databaseName, p.work, databaseName); err != nil {
		if !p.isHomeAsPrivate() {
			return nil, hint.With(err, "without hard links, only the owner of %s may change the database: run this as that user", p.home.Path())
		}
		p.work = p.home
	}
	f, err := p.work.OpenFile(databaseName, os.O_RDWR, 0) // no link, no pipe
	if err != nil {
		return nil, dirfd.WithPath(err, p.folder.Path(), p.home.Path())
	}
	return p, f.Close()
}

// isHomeAsPrivate reports whether the folder of the database can replace the private one: whoever can change it can
// also change the private one, or this process has no privileges to misuse.
func (p *private) isHomeAsPrivate() bool {
	home, homeErr := p.home.Stat()
	own, ownErr := p.folder.Dir().Stat()
	return os.Geteuid() != 0 || (homeErr == nil && ownErr == nil && home.UID == own.UID && home.Mode&^own.Mode&0o022 == 0)
}

// openHome opens the folder of the database. A link on the way counts only if no other
// user can have put it there.
func openHome(dataDir string) (*dirfd.Dir, error) {
	at, err := dirfd.Open(dataDir)
	for _, name := range []string{MemberDir, "snap"} {
		if err != nil {
			break
		}
		next, followErr := at.Follow(name)
		err = errors.Join(followErr, at.Close())
		at = next
	}
	if errors.Is(err, dirfd.ErrLink) {
		err = hint.With(err, "the directory belongs to another user, who may have put the link there: run this as the user that etcd runs as")
	}
	return at, err
}

func (p *private) path() string { return filepath.Join(p.work.Through(), databaseName) }

// update opens the database for writing, and turns the panics and exits by which etcd's
// packages give up into errors.
func (p *private) update(wait time.Duration, log *zap.Logger, fn func(backend.Backend) error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%s: %v", p.shown, r)
		}
		err = dirfd.WithPath(err, p.path(), p.shown)
	}()
	log = log.WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic), zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return &pathCore{Core: c, used: p.path(), shown: p.shown}
	}))
	be := backend.NewDefaultBackend(log, p.path(), backend.WithTimeout(wait))
	return errors.Join(fn(be), be.Close())
}

// keep puts the file that now has the second name into the place of the database, with
// the mode and the owner of the old one: root rewrites a database that etcd opens as
// another user.
func (p *private) keep(mode os.FileMode, before *owner.IDs) (err error) {
	f, err := p.work.OpenFile(databaseName, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := giveBack(f, mode, before, owner.Of(p.path())); err != nil {
		return hint.With(err, "run this as root, or as the user that owns %s", p.shown)
	}
	if p.work != p.home {
		if err := p.ensureUnused(); err != nil {
			return err
		}
		if err := p.work.Rename(databaseName, p.home, databaseName); err != nil {
			return err
		}
	}
	return p.home.Sync()
}

// giveBack gives a new file with mode 0600 the mode, the group and the owner of the old one, as far as this user and the
// filesystem permit. It returns an error only if the old owner would be locked out.
func giveBack(f *os.File, mode os.FileMode, before, now *owner.IDs) error {
	const ofGroup = 0o060
	if before == nil || now == nil {
		before, now = &owner.IDs{}, &owner.IDs{}
	}
	if now.GID != before.GID && f.Chown(-1, before.GID) != nil {
		mode &^= ofGroup // another group must not get these rights
	}
	isShared := f.Chmod(mode) == nil && mode&ofGroup == ofGroup
	if now.UID == before.UID {
		return nil
	}
	if err := f.Chown(before.UID, -1); !isShared {
		return err
	}
	return nil
}

// ensureUnused returns an error if an etcd has started on the old file since the new one
// was written: it would go on writing to a file without a name.
func (p *private) ensureUnused() (err error) {
	f, err := p.home.OpenFile(databaseName, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if held, _ := mvccdb.IsHeldAlone(f); held {
		return hint.With(fmt.Errorf("%s: %w by an etcd that has started meanwhile; the file is unchanged", p.shown, ErrLocked), "stop that etcd first")
	}
	return nil
}

// close removes the second name.
func (p *private) close() (err error) {
	if p.folder != nil {
		err = p.folder.Remove()
	}
	return errors.Join(err, p.home.Close())
}

// pathCore writes log entries with the path shown in the place of the path used.
type pathCore struct {
	zapcore.Core
	used, shown string
}

// Check implements zapcore.Core.
func (c *pathCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return checked.AddCore(e, c)
	}
	return checked
}

// Write implements zapcore.Core.
func (c *pathCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	for i := range fields {
		if fields[i].String == c.used {
			fields[i].String = c.shown
		}
	}
	return c.Core.Write(e, fields)
}
