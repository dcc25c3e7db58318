package bundle

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Collect reads files, and folders with everything below them. paths are absolute, and root stands for the
// root folder; nil means that of this machine. Links are read as their targets. Sockets, pipes and devices inside a
// folder are ignored. omitted has an error for each path that could not be read.
func Collect(root fs.FS, paths []string) (files []File, omitted []error) {
	c := &collector{seen: map[string]bool{}, room: maxBytes}
	for _, p := range paths {
		volume := filepath.VolumeName(p)
		c.root = root
		if root == nil || volume != "" { // a root has only one drive of Windows
			c.root = os.DirFS(volume + "/")
		}
		name := cmp.Or(strings.TrimPrefix(path.Clean(filepath.ToSlash(p[len(volume):])), "/"), ".")
		info, err := fs.Stat(c.root, name)
		if err == nil && !isStorable(info) {
			err = errors.New("not a regular file or a directory")
		}
		if err == nil {
			err = c.addParents(name)
		}
		if err == nil {
			err = c.add(name, info, nil)
		}
		c.omit(name, err)
	}
	return c.files, c.omitted
}

type collector struct {
	root    fs.FS
	files   []File
	omitted []error
	seen    map[string]bool // names in files
	room    int64           // for more content, in bytes
}

func isStorable(info fs.FileInfo) bool { return info.IsDir() || info.Mode().IsRegular() }

// omit records the error of a path, if there is one.
func (c *collector) omit(name string, err error) {
	if failed, ok := errors.AsType[*fs.PathError](err); ok { // its path is relative to the root
		err = failed.Err
	}
	if err != nil {
		c.omitted = append(c.omitted, fmt.Errorf("%s: %w", path.Join("/", name), err))
	}
}

// addParents adds the folders above name without their content. A copy of the extracted tree would otherwise
// change the mode of a folder such as /etc.
func (c *collector) addParents(name string) error {
	parent := path.Dir(name)
	if parent == "." || c.seen[parent] {
		return nil
	}
	if err := c.addParents(parent); err != nil {
		return err
	}
	info, err := fs.Stat(c.root, parent)
	if err != nil {
		return err
	}
	return c.addEntry(parent, info)
}

// add adds a file, or a folder with its content. above are the folders that lead to it.
func (c *collector) add(name string, info fs.FileInfo, above []fs.FileInfo) error {
	if slices.ContainsFunc(above, func(folder fs.FileInfo) bool { return os.SameFile(folder, info) }) {
		return nil // a link to a folder that is being read
	}
	if err := c.addEntry(name, info); err != nil || !info.IsDir() {
		return err
	}
	entries, err := fs.ReadDir(c.root, name)
	for _, entry := range entries {
		if len(c.files)+len(c.omitted) >= maxFiles {
			return errFull()
		}
		below := path.Join(name, entry.Name())
		target, err := fs.Stat(c.root, below)
		if err == nil && isStorable(target) {
			err = c.add(below, target, append(above, info))
		}
		c.omit(below, err)
	}
	return err
}

// addEntry adds a file or an empty folder, once.
func (c *collector) addEntry(name string, info fs.FileInfo) error {
	if c.seen[name] || name == "." {
		return nil
	}
	if len(c.files) >= maxFiles || (!info.IsDir() && info.Size() > c.room) {
		return errFull()
	}
	header, err := tar.FileInfoHeader(info, "") // it knows the owner on each system
	if err != nil {
		return err
	}
	f := fileOf(name, header)
	if !info.IsDir() {
		f.Content, err = c.read(name)
		if err != nil {
			return err
		}
	}
	c.files, c.seen[name], c.room = append(c.files, f), true, c.room-int64(len(f.Content))
	return nil
}

// read reads a file, which may have grown since its size was checked.
func (c *collector) read(name string) ([]byte, error) {
	f, err := c.root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, c.room+1))
	if int64(len(content)) > c.room {
		return nil, errFull()
	}
	return content, err
}
