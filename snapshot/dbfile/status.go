package dbfile

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
)

// Integrity is the result of comparing a file with its SHA-256.
type Integrity string

// Values of Integrity.
const (
	Proven  Integrity = "proven"  // the SHA-256 at the end of the file or in the manifest matches
	Unknown Integrity = "unknown" // there is no SHA-256
	Broken  Integrity = "broken"  // the SHA-256 does not match, or the structure is damaged
)

// FileStatus is the result of Status.
type FileStatus struct {
	*mvccdb.Report
	Path      string
	Integrity Integrity
	Reason    string // why Integrity has its value, as text for people
}

// Status reads a complete database file once. It checks every page, every
// revision, and the SHA-256 at the end of the file or in the manifest beside
// it.
func Status(ctx context.Context, f *File, progress func(done, total int64)) (*FileStatus, error) {
	report, err := f.Check(ctx, mvccdb.CheckOptions{Progress: progress})
	if err != nil {
		return nil, &FileError{f.Path, err}
	}
	s := &FileStatus{Report: report, Path: f.Path}
	s.Integrity, s.Reason = s.judge()
	if s.Integrity == Unknown && f.Rebuilt {
		s.Integrity, s.Reason = Proven, "rebuilt from data that matches the SHA-256 in its manifests"
	}
	return s, nil
}

func (s *FileStatus) judge() (Integrity, string) {
	manifest, known := manifestSum(s.Path, s.FileSize)
	switch {
	case s.Trailer == mvccdb.TrailerBad:
		return Broken, "the SHA-256 at the end does not match: the file was changed or damaged"
	case known && manifest != s.fileSum():
		return Broken, "the SHA-256 in the manifest does not match: the file was changed or damaged"
	case s.DamageCount > 0:
		return Broken, (&DamageError{First: s.Damage[0], Count: s.DamageCount}).Error()
	case s.Trailer == mvccdb.TrailerGood:
		return Proven, "the SHA-256 at the end matches"
	case known:
		return Proven, "the SHA-256 in the manifest matches"
	case s.FileSize%mvccdb.TrailerUnit != 0:
		return Broken, fmt.Sprintf("the file has %s at its end: its SHA-256 is incomplete, or data was appended", output.Count(int(s.FileSize%mvccdb.TrailerUnit), "extra byte"))
	}
	return Unknown, "there is no SHA-256 at the end of the file or in a manifest"
}

// fileSum returns the SHA-256 of all bytes of the file, or "" if its trailer
// already proves them.
func (s *FileStatus) fileSum() string {
	if s.Trailer == mvccdb.TrailerGood {
		return ""
	}
	return hex.EncodeToString(s.SHA256[:])
}

// largestManifest is the maximum size of a manifest in bytes.
const largestManifest = 1 << 20

// manifestSum returns the SHA-256 in the manifest beside a file. It ignores the
// manifest if the database has a trailer. size is that of the database, because the
// file may be compressed.
func manifestSum(path string, size int64) (sum string, known bool) {
	if mvccdb.HasTrailer(size) {
		return "", false
	}
	raw, err := regular.ReadFile(path+".json", largestManifest)
	if err != nil {
		return "", false
	}
	var m struct {
		SnapshotSHA256 string `json:"snapshotSHA256"`
	}
	if err := json.Unmarshal(raw, &m); err != nil || m.SnapshotSHA256 == "" {
		return "", false
	}
	return m.SnapshotSHA256, true
}
