// Package dirfd safely accesses a folder that other users may be able to write to.
//
// The path of the folder is resolved once, including links. After that the folder is
// accessed through a handle, and the entries below it one name at a time, never through
// a symbolic link. Renaming or replacing parts of the path therefore has no
// effect.
package dirfd

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	// ErrLink means that an entry is a symbolic link, which is not followed.
	ErrLink = errors.New("is a symbolic link")
	// ErrNotRegular means that an entry is not a regular file.
	ErrNotRegular = errors.New("not a regular file")
	// errMount means that another filesystem is mounted at an entry.
	errMount = errors.New("another filesystem is mounted there")
	// errName means that a name has more than one component.
	errName = errors.New("not a valid file name")
)

// Info describes an entry of a folder or an open file.
type Info struct {
	Mode     fs.FileMode
	UID      int // -1 where files have no owner
	Links    uint64
	Size     int64
	Modified time.Time

	device, inode uint64
}

// Same reports whether both are the same file.
func (i Info) Same(other Info) bool { return i.device == other.device && i.inode == other.inode }

// Path returns the path by which the folder was opened, for messages.
func (d *Dir) Path() string { return d.path }

// join names an entry in messages.
func (d *Dir) join(name string) string { return filepath.Join(d.path, name) }

// fail returns err as a failure of an operation on an entry.
func (d *Dir) fail(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: d.join(name), Err: err}
}

// checkName returns an error if name has more than one component.
func checkName(name string) error {
	if name == "" || name == "." || name == ".." || strings.ContainsAny(name, `/`+string(filepath.Separator)) {
		return errName
	}
	return nil
}

// Shorten returns a name to which this many bytes can be added. If the name is too long for that, its end is replaced by a
// hash.
func Shorten(name string, added int) string {
	const longest, hashBytes = 255, 8
	if len(name)+added <= longest {
		return name
	}
	hash := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s%x", strings.ToValidUTF8(name[:longest-added-2*hashBytes], ""), hash[:hashBytes])
}

// Follow is OpenDir, but follows a symbolic link if no other user can have put it there:
// the folder with the link belongs to root or to the caller, and nobody else can write to
// it.
func (d *Dir) Follow(name string) (*Dir, error) {
	next, err := d.OpenDir(name)
	if !errors.Is(err, ErrLink) {
		return next, err
	}
	info, statErr := d.Stat()
	if statErr != nil || (info.UID > 0 && info.UID != os.Geteuid()) || info.Mode.Perm()&0o022 != 0 {
		return nil, errors.Join(err, statErr)
	}
	next, err = Open(filepath.Join(d.Through(), name))
	if err != nil {
		return nil, d.Named(err)
	}
	next.path = d.join(name)
	return next, nil
}

// RemoveFolder removes an empty folder by its path. It never removes a file that has replaced the
// folder.
func RemoveFolder(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	parent, err := Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(parent.Rmdir(filepath.Base(path)), parent.Close())
}

// removeTries limits the passes over a folder in which another process keeps creating
// files.
const removeTries = 3

// RemoveAll removes an entry, and if it is a folder everything below it. Links
// are removed, not followed, and what is mounted below stays. A name that does
// not exist is not an error.
func (d *Dir) RemoveAll(name string) error {
	info, err := d.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !info.Mode.IsDir() {
		return notExistIsFine(d.Unlink(name))
	}
	for try := 1; ; try++ {
		err = d.removeDir(name)
		if try == removeTries || !errors.Is(err, syscall.ENOTEMPTY) {
			return notExistIsFine(err)
		}
	}
}

func (d *Dir) removeDir(name string) error {
	sub, err := d.Enter(name)
	if err != nil {
		return err
	}
	if err := errors.Join(sub.RemoveContents(), sub.Close()); err != nil {
		return err
	}
	return d.Rmdir(name)
}

// RemoveContents removes everything in the folder, except the names to keep.
func (d *Dir) RemoveContents(keep ...string) error {
	names, err := d.Names()
	for _, name := range names {
		if !slices.Contains(keep, name) {
			err = errors.Join(err, d.RemoveAll(name))
		}
	}
	return err
}

func notExistIsFine(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Named returns err with the folder's path instead of the path through its handle, which
// users would not understand.
func (d *Dir) Named(err error) error { return WithPath(err, d.Through(), d.path) }

// WithPath returns err with the path shown in the place of the path used.
func WithPath(err error, used, shown string) error {
	if err == nil || used == shown || !strings.Contains(err.Error(), used) {
		return err
	}
	return &namedError{err: err, text: strings.ReplaceAll(err.Error(), used, shown)}
}

// namedError is an error with another text.
type namedError struct {
	err  error
	text string
}

func (e *namedError) Error() string { return e.text }
func (e *namedError) Unwrap() error { return e.err }

// String implements fmt.Stringer.
func (i Info) String() string { return fmt.Sprintf("%s, owner %d, %d links", i.Mode, i.UID, i.Links) }
