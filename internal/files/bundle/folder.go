package bundle

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
)

// ErrNotEmpty means that a folder already has content.
var ErrNotEmpty = errors.New("the directory is not empty")

// Folder is a folder that was new or empty. Nothing is written outside it, whatever a name or a link says.
type Folder struct {
	root    *os.Root
	created bool
	written []string // names directly in the folder
}

// NewFolder opens an empty folder, or creates it for its owner only.
func NewFolder(dir string) (*Folder, error) {
	_, err := os.Lstat(dir)
	f := &Folder{created: errors.Is(err, fs.ErrNotExist)}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f.root, err = os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	entries, err := fs.ReadDir(f.root.FS(), ".")
	if err == nil && len(entries) > 0 {
		err = fmt.Errorf("%s: %w", dir, ErrNotEmpty)
	}
	if err != nil {
		return nil, errors.Join(err, f.root.Close())
	}
	return f, nil
}

// Close keeps what was written.
func (f *Folder) Close() error { return f.root.Close() }

// Discard removes what was written, and closes the folder.
func (f *Folder) Discard() error {
	var errs []error
	for _, name := range f.written {
		errs = append(errs, f.root.RemoveAll(name))
	}
	errs = append(errs, f.root.Close())
	if f.created {
		errs = append(errs, os.Remove(f.root.Name()))
	}
	return errors.Join(errs...)
}

// Create writes a new file that only its owner can read.
func (f *Folder) Create(name string, write func(io.Writer) error) error {
	if err := f.mkdir(path.Dir(name)); err != nil {
		return err
	}
	file, err := f.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	f.record(name)
	return errors.Join(write(file), file.Sync(), file.Close())
}

func (f *Folder) mkdir(name string) error {
	if name == "." {
		return nil
	}
	f.record(name)
	return f.root.MkdirAll(name, 0o700)
}

func (f *Folder) record(name string) {
	if first, _, _ := strings.Cut(name, "/"); !slices.Contains(f.written, first) {
		f.written = append(f.written, first)
	}
}

// Extract writes files with their modes, times and owners. It reports whether all of them got their owner, which usually
// requires root.
func (f *Folder) Extract(files []File) (owned bool, err error) {
	for _, file := range files {
		if file.Mode.IsDir() {
			err = f.mkdir(file.Name)
		} else {
			err = f.Create(file.Name, func(w io.Writer) error {
				_, err := w.Write(file.Content)
				return err
			})
		}
		if err != nil {
			return false, err
		}
	}
	owned = true
	local := map[Owner]Owner{}
	for _, file := range slices.Backward(files) { // a folder stays private until its content is finished
		if _, known := local[file.Owner]; !known {
			local[file.Owner] = file.Owner.here()
		}
		if err := errors.Join(f.root.Chtimes(file.Name, file.Modified, file.Modified), f.root.Chmod(file.Name, file.Mode&keptBits)); err != nil {
			return false, err
		}
		if f.root.Lchown(file.Name, local[file.Owner].UID, local[file.Owner].GID) != nil {
			owned = false
		}
	}
	return owned, nil
}

// here returns the owner with the IDs that its names have on this machine. Like tar, it keeps the ID of an unknown name.
func (o Owner) here() Owner {
	if u, err := user.Lookup(o.User); err == nil {
		if id, err := strconv.Atoi(u.Uid); err == nil {
			o.UID = id
		}
	}
	if g, err := user.LookupGroup(o.Group); err == nil {
		if id, err := strconv.Atoi(g.Gid); err == nil {
			o.GID = id
		}
	}
	return o
}
