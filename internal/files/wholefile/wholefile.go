// Package wholefile writes files atomically and durably: a file appears under its
// name only when it is complete. It does not replace links, devices or other special
// files.
package wholefile

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/owner"
)

// File is an unfinished file. Call Keep or Discard to finish it.
type File struct {
	*os.File
	dir        *dirfd.Dir // contains the name, even if the folder is renamed
	temp, name string
}

// Create creates an unfinished file beside path with mode 0600. It returns an error if
// path exists and is not a regular file, because replacing a device, for example, would
// break other programs.
func Create(path string) (*File, error) {
	dir, err := dirfd.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	id := make([]byte, 8)
	_, _ = rand.Read(id) // never fails, by its contract
	f := &File{dir: dir, name: filepath.Base(path)}
	f.temp = "." + dirfd.Shorten(f.name, 2+2*len(id)) + "." + hex.EncodeToString(id)
	if err := f.checkReplaceable(); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	f.File, err = dir.OpenFile(f.temp, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return f, nil
}

// checkReplaceable returns an error if the name exists and is not a regular file.
func (f *File) checkReplaceable() error {
	switch info, err := f.dir.Lstat(f.name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode&fs.ModeSymlink != 0:
		return &fs.PathError{Op: "replace", Path: filepath.Join(f.dir.Path(), f.name), Err: dirfd.ErrLink}
	case !info.Mode.IsRegular():
		return &fs.PathError{Op: "replace", Path: filepath.Join(f.dir.Path(), f.name), Err: dirfd.ErrNotRegular}
	}
	return nil
}

// Keep gives the file its final name and replaces an existing regular file. If Keep
// fails, it deletes the unfinished file.
func (f *File) Keep() error {
	defer f.dir.Close()
	err := f.Sync() // or a crash leaves an empty file under the name
	if err = errors.Join(err, f.Close(), f.checkReplaceable()); err == nil {
		err = f.dir.Rename(f.temp, f.dir, f.name)
	}
	if err != nil {
		return errors.Join(err, f.dir.Unlink(f.temp))
	}
	return f.dir.Sync()
}

// Discard removes the file.
func (f *File) Discard() error {
	return errors.Join(f.Close(), f.dir.Unlink(f.temp), f.dir.Close())
}

// Write replaces the file at path with one that has this content.
func Write(path string, content []byte, mode fs.FileMode) error {
	return write(path, content, mode, nil)
}

// Rewrite is Write for a file that may belong to another user, who stays its owner.
func Rewrite(path string, content []byte, mode fs.FileMode) error {
	return write(path, content, mode, owner.Of(path))
}

func write(path string, content []byte, mode fs.FileMode, ids *owner.IDs) error {
	f, err := Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil && ids != nil {
		err = f.Chown(ids.UID, ids.GID)
	}
	if err == nil {
		err = f.Chmod(mode)
	}
	if err != nil {
		return errors.Join(err, f.Discard())
	}
	return f.Keep()
}

// SyncDir makes new and removed names in dir survive a power failure.
func SyncDir(dir string) error {
	d, err := dirfd.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
