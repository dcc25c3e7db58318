package store

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// place is where the file of a key is: its name in an open folder. It is reached
// without following a link below the root. Otherwise a user who can write to the
// repository could make etcdkit write, rename and delete files elsewhere.
type place struct {
	*dirfd.Dir
	name string
	made bool // the folder was not there before
}

// place opens the folder of a key. With create it is made if it is missing.
func (f *Folder) place(key string, create bool) (p place, err error) {
	if create {
		p.made, err = makeDir(f.root)
		if err != nil {
			return p, err
		}
	}
	p.Dir, err = dirfd.Open(f.root)
	if err != nil {
		return p, err
	}
	folders, name := path.Split(key)
	p.name = name
	for part := range strings.SplitSeq(strings.Trim(folders, "/"), "/") {
		if part == "" {
			continue
		}
		next, err := p.OpenDir(part)
		if create && errors.Is(err, fs.ErrNotExist) {
			p.made = true
			next, err = p.mkdir(part)
		}
		if err = errors.Join(err, p.Close()); err != nil {
			return place{}, err
		}
		p.Dir = next
	}
	return p, nil
}

// mkdir creates a folder durably, unless another process has just created it.
func (p place) mkdir(name string) (*dirfd.Dir, error) {
	if err := p.Mkdir(name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := p.Sync(); err != nil {
		return nil, err
	}
	return p.OpenDir(name)
}

// remove deletes the file. It refuses to delete a symbolic link, which somebody
// has put there on purpose.
func (p place) remove() error {
	info, err := p.Lstat(p.name)
	if err == nil && info.Mode&fs.ModeSymlink != 0 {
		err = &fs.PathError{Op: "remove", Path: filepath.Join(p.Path(), p.name), Err: dirfd.ErrLink}
	}
	if err == nil {
		err = p.Unlink(p.name)
	}
	return err
}

// makeDir durably creates a folder and its missing parents.
func makeDir(dir string) (made bool, err error) {
	missing := []string{}
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(at); !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at) {
			break
		}
		missing = append(missing, at)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return false, err
	}
	for _, d := range missing {
		if err := wholefile.SyncDir(filepath.Dir(d)); err != nil {
			return true, err
		}
	}
	return len(missing) > 0, nil
}
