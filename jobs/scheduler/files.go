package scheduler

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/files/wholefile"
)

// readText returns "" for a file that cannot be read.
func readText(path string) string {
	raw, _ := regular.ReadFile(path, maxFileSize)
	return string(raw)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// ReplaceFile writes a file atomically. It follows a link, and keeps the owner.
func ReplaceFile(path, content string, mode fs.FileMode) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return wholefile.Rewrite(path, []byte(content), mode)
}

// contents are the files of a scheduler, by path. An empty one does not exist.
type contents map[string]string

// changed returns those files that differ from the ones on the disk.
func (c contents) changed() contents {
	changed := maps.Clone(c)
	maps.DeleteFunc(changed, func(path, content string) bool { return readText(path) == content })
	return changed
}

// onDisk returns what the same files contain now.
func (c contents) onDisk() contents {
	now := contents{}
	for path := range c {
		now[path] = readText(path)
	}
	return now
}

// written returns the paths of the files that are not empty.
func (c contents) written() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(path string) bool { return c[path] == "" })
}

// write writes and deletes the files.
func (c contents) write() error {
	for _, path := range slices.Sorted(maps.Keys(c)) {
		if c[path] == "" {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if info, err := os.Stat(path); err == nil { // other lines for cron can contain secrets
			mode = info.Mode().Perm()
		}
		if err := ReplaceFile(path, c[path], mode); err != nil {
			return err
		}
	}
	return nil
}

// resolveLinks returns the real path of a folder, whose last parts need not exist yet.
func resolveLinks(path string) string {
	path = filepath.Clean(path)
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolveLinks(parent), filepath.Base(path))
	}
	return path
}
