package bundle

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// Install puts a file or folder at its old path below root, with its mode and owner. It keeps one that exists.
// A missing folder of a file is created for the file's owner only, because its old mode is unknown.
func (f File) Install(root string) error {
	path, owner := filepath.Join(root, f.Name), f.Owner.here()
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f.Mode.IsDir() {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
		return errors.Join(os.Lchown(path, owner.UID, owner.GID), os.Chmod(path, f.Mode&keptBits), wholefile.SyncDir(filepath.Dir(path)))
	}
	folder := File{Name: filepath.Dir(f.Name), Mode: fs.ModeDir | 0o700, Owner: f.Owner}
	if err := folder.Install(root); err != nil {
		return err
	}
	file, err := wholefile.Create(path)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Content)
	if err = errors.Join(err, file.Chown(owner.UID, owner.GID), file.Chmod(f.Mode.Perm())); err != nil {
		return errors.Join(err, file.Discard())
	}
	return file.Keep()
}
