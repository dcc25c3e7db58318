package regular

import (
	"os"
	"path/filepath"
	"strings"
)

// WithEnding returns the sorted paths of the files in a folder whose names have this
// ending. Unlike filepath.Glob, it accepts brackets in the folder's name.
func WithEnding(dir, ending string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ending) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, nil
}
