package scratch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
)

var (
	// ErrLocked means that a running process holds the lock.
	ErrLocked = errors.New("in use by another process")
	// ErrUnsafe means that another user may have created or changed a file or
	// folder.
	ErrUnsafe = errors.New("unsafe")
	// errOwner is an ErrUnsafe: another user owns the file or folder.
	errOwner = fmt.Errorf("%w: owned by another user", ErrUnsafe)
)

// newSuffix is the suffix of a locked file that does not have its final name yet.
const newSuffix = ".new"

// renamesOpenFiles reports whether the system can rename and remove open files.
const renamesOpenFiles = runtime.GOOS != "windows"

// Lock is a locked file.
type Lock struct {
	*os.File
	dir  *dirfd.Dir
	name string
}

// Open locks a file of the caller in dir. It returns ErrLocked if the file is locked,
// and another error if it is not a regular file, has several hard links or belongs to
// another user.
func Open(dir *dirfd.Dir, name string) (*Lock, error) {
	return openLock(dir, name, os.O_RDWR, func(info dirfd.Info) error {
		if info.Links != 1 {
			return fmt.Errorf("%w: %s has %d hard links", ErrUnsafe, name, info.Links)
		}
		return CheckOwner(info)
	})
}

// OpenOrCreate locks a regular file of any owner, and creates it if it does not exist.
// The lock does not prove who created the files beside it.
func OpenOrCreate(dir *dirfd.Dir, name string) (*Lock, error) {
	return openLock(dir, name, os.O_RDWR|os.O_CREATE, func(dirfd.Info) error { return nil })
}

func openLock(dir *dirfd.Dir, name string, flags int, check func(dirfd.Info) error) (_ *Lock, err error) {
	file, err := dir.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = file.Close()
		}
	}()
	opened, err := dirfd.Describe(file)
	if err != nil {
		return nil, err
	}
	if opened.Links == 0 { // removed since, by its holder
		return nil, fmt.Errorf("%w: %w", ErrLocked, fs.ErrNotExist)
	}
	if err := check(opened); err != nil {
		return nil, err
	}
	if err := tryLock(file); err != nil {
		return nil, err
	}
	// The previous holder may have removed the file before it released the lock.
	// Then this lock protects nothing.
	named, err := dir.Lstat(name)
	if err == nil && !named.Same(opened) {
		err = fmt.Errorf("%w: %s was replaced", ErrLocked, name)
	}
	if err != nil {
		return nil, err
	}
	return &Lock{File: file, dir: dir, name: name}, nil
}

// Create creates a file that is locked and complete before it gets its final name, so
// other processes never see it incomplete.
func Create(dir *dirfd.Dir, name string, content []byte) (_ *Lock, err error) {
	temp := "." + name + "." + random() + newSuffix
	if !renamesOpenFiles {
		temp = name
	}
	file, err := dir.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, file.Close(), dir.RemoveAll(temp))
		}
	}()
	if err := tryLock(file); err != nil {
		return nil, err
	}
	if _, err := file.Write(content); err != nil {
		return nil, err
	}
	if temp != name {
		if err := dir.RenameNew(temp, dir, name); err != nil {
			return nil, err
		}
	}
	return &Lock{File: file, dir: dir, name: name}, nil
}

// SweepNew removes files in dir that dead processes created but never gave their final
// name.
func SweepNew(dir *dirfd.Dir) {
	names, _ := dir.Names() // tried again next time
	for _, name := range names {
		info, err := dir.Lstat(name)
		if err != nil || !strings.HasPrefix(name, ".") || !strings.HasSuffix(name, newSuffix) || time.Since(info.Modified) < makeTime {
			continue
		}
		if lock, err := Open(dir, name); err == nil {
			_ = lock.Remove()
		}
	}
}

// Remove removes the file, if its name is still its own, and then the lock.
func (l *Lock) Remove() error {
	own, err := dirfd.Describe(l.File)
	if !renamesOpenFiles {
		err = errors.Join(err, l.Close())
	}
	if err == nil {
		var named dirfd.Info
		named, err = l.dir.Lstat(l.name)
		if err == nil && named.Same(own) {
			err = l.dir.Unlink(l.name)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if renamesOpenFiles {
		err = errors.Join(err, l.Close())
	}
	return err
}

// CheckOwner returns an error if another user owns a file or a folder, or can write to it.
func CheckOwner(info dirfd.Info) error {
	if info.UID != os.Geteuid() {
		return fmt.Errorf("%w (uid %d, not %d)", errOwner, info.UID, os.Geteuid())
	}
	if info.Mode.Perm()&0o022 != 0 {
		return fmt.Errorf("%w: writable by other users", ErrUnsafe)
	}
	return nil
}

// Close releases the lock at once. Closing the file alone would leave the lock with a child process that another
// goroutine is starting at this moment.
func (l *Lock) Close() error {
	unlock(l.File)
	return l.File.Close()
}
