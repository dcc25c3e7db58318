package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// SetAside returns the earlier contents of a member folder or a WAL folder, which a restore or a rejoin has renamed
// to NAME.old-TIME. The oldest comes first. Copies that somebody has named in another way are not among them.
func SetAside(folder string) (paths []string) {
	ending := regexp.MustCompile(`^\.old-\d{8}T\d{6}Z`)
	entries, _ := os.ReadDir(filepath.Dir(folder)) // a new disk has none
	for _, entry := range entries {
		rest, hasName := strings.CutPrefix(entry.Name(), filepath.Base(folder))
		if hasName && entry.IsDir() && ending.MatchString(rest) {
			paths = append(paths, folder+rest)
		}
	}
	return paths
}

// Size returns the bytes of some files and folders, as far as they can be read.
func Size(paths ...string) (size int64) {
	for _, path := range paths {
		_ = filepath.WalkDir(path, func(_ string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
				size += info.Size()
			}
			return nil
		})
	}
	return size
}
