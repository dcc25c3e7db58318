package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// folderToMeasure returns path, or its nearest parent if path does not exist yet. If this user may not
// write there, it returns a writable directory on the same filesystem, if it finds one.
func folderToMeasure(path string) (string, error) {
	dir, err := nearestFolder(path)
	if err != nil || (dir == path && !deniesWrites(dir)) || isWritable(dir) {
		return dir, err
	}
	for _, other := range substitutesFor(dir) {
		if sameFilesystem(dir, other) && isWritable(other) {
			return other, nil
		}
	}
	return dir, nil
}

// substitutesFor returns the directories to which an ordinary user can often write.
func substitutesFor(dir string) []string {
	all := []string{"/var/tmp", os.TempDir()}
	for parent := filepath.Dir(dir); parent != dir; dir, parent = parent, filepath.Dir(parent) {
		all = append(all, parent, filepath.Join(parent, "tmp"))
	}
	for _, find := range []func() (string, error){os.Getwd, os.UserHomeDir} {
		if own, err := find(); err == nil {
			all = append(all, own)
		}
	}
	return all
}

// maxLinks is how many links with a missing target are followed.
const maxLinks = 40

// nearestFolder returns path, or else its nearest parent that exists.
func nearestFolder(path string) (string, error) {
	for links := 0; ; {
		info, err := os.Stat(path)
		parent := filepath.Dir(path)
		switch {
		case err == nil && info.IsDir():
			return path, nil
		case err == nil && info.Mode()&os.ModeDevice != 0:
			return "", hint.With(fmt.Errorf("%w %s: it is a device, not a directory", ErrCannotMeasure, path),
				"format the device if it is empty, mount it, and pass the mount point; the check measures through a filesystem, as etcd writes")
		case err == nil:
			return "", hint.With(fmt.Errorf("%w %s: not a directory", ErrCannotMeasure, path), "pass the directory that will hold etcd's data")
		case !errors.Is(err, os.ErrNotExist), parent == path, links > maxLinks:
			return "", cannotMeasure(err)
		}
		target, err := os.Readlink(path)
		switch {
		case err != nil:
			path = parent
		case filepath.IsAbs(target):
			path, links = filepath.Clean(target), links+1
		default:
			path, links = filepath.Join(parent, target), links+1
		}
	}
}

// isWritable reports whether a measurement can create its files in dir.
func isWritable(dir string) bool {
	at, err := dirfd.Open(dir)
	if err != nil {
		return false
	}
	defer at.Close()
	s, err := scratchFolders().NewIn(at)
	return err == nil && s.Remove() == nil
}

func sameFilesystem(a, b string) bool {
	first, errA := StatFilesystem(a)
	second, errB := StatFilesystem(b)
	return errors.Join(errA, errB) == nil && first.id != "" && first.id == second.id
}
