package restoreplan

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
)

// SelectedRevision returns the revision that a moment selects in an opened source, or 0 for the newest one. The error
// is repository.ErrNoLog if only a change log could say that.
func SelectedRevision(o *repository.Opened, m repository.Moment) (int64, error) {
	if m.RequiresLog() && o.Revision == 0 {
		return 0, repository.ErrNoLog
	}
	return cmp.Or(o.Revision, m.Revision), nil
}

// Period is the time that restored data is from. An edge is zero if it is unknown.
type Period struct {
	Earliest time.Time `json:"earliest,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
}

// PeriodOf returns the time of the data that a source restores, or nil if it is unknown. rewound means that the
// snapshot has later revisions.
func PeriodOf(o *repository.Opened, rewound bool) *Period {
	switch {
	case !o.After.IsZero():
		return &Period{o.After, o.At}
	case !o.At.IsZero():
		return &Period{o.At, o.At}
	case o.Manifest == nil || o.Changes != nil:
		return nil
	case rewound:
		return &Period{Latest: o.Manifest.CreatedAt}
	}
	return &Period{o.Manifest.CreatedAt, o.Manifest.CreatedAt}
}

// CheckFile compares a plain snapshot file with the manifest beside it. If that describes an earlier snapshot and may
// be ignored, it returns a warning instead of an error.
func CheckFile(name string, m *repository.Manifest, signing repository.Signing, c restore.Copied) (outdated string, err error) {
	err = m.Describes(c)
	if err == nil {
		return "", nil
	}
	if outdated := signing.Outdated(name, c); outdated != "" {
		return outdated, nil
	}
	return "", hint.With(fmt.Errorf("%s: %w", name, err),
		"if another program has replaced the file, rename %s.json and retry; the restore then checks the SHA-256 in the file", name)
}

// DataDirOf returns the data directory of a database file, or "" unless the file is in one that has its WAL.
func DataDirOf(file string) string {
	path := repository.Absolute(file)
	dir := datadir.Dir{Member: filepath.Dir(filepath.Dir(path))}
	if _, err := os.Stat(dir.WAL("")); err != nil || dir.Database() != path {
		return ""
	}
	if parent := filepath.Dir(dir.Member); datadir.At(parent) == dir {
		return parent
	}
	return dir.Member
}

// DistributionSteps returns how the distribution of a backup restores a plain snapshot, or else that of this node.
// It returns nil if that distribution has no restore of its own. m can be nil.
func DistributionSteps(m *repository.Manifest, node distro.Node) hint.Steps {
	if m == nil || m.Files == nil || cmp.Or(m.Files.Distribution, node.Name) == node.Name {
		return node.Advice.Restore // it has the folders of this node
	}
	return distro.AdviceOf(m.Files.Distribution).Restore
}
