package sources

import (
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// SnapshotOfManifest returns the file that a local manifest describes, or "" if name is something else. A script that
// picks the newest file of a directory gets any FILE.json, because a save writes it last.
func SnapshotOfManifest(name string) string {
	beside, isJSON := strings.CutSuffix(name, repository.ManifestSuffix)
	if !isJSON {
		return ""
	}
	raw, err := regular.ReadFile(name, repository.MaxManifest)
	if err != nil {
		return ""
	}
	m, err := repository.ParseManifest(raw)
	if err != nil {
		return ""
	}
	if kind, _ := KindAt(beside); kind.Has(File | Packed) { // both may have been renamed
		return beside
	}
	return filepath.Join(filepath.Dir(name), filepath.Base(m.Data))
}
