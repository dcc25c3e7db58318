package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrOverwrite means that an existing file is not an older snapshot of the same cluster.
var ErrOverwrite = errors.New("refusing to replace an existing file")

// oldFile is the file that a new snapshot replaces.
type oldFile struct {
	name      string
	overwrite bool // replace any file

	info   fs.FileInfo        // nil if the file does not exist
	backup *repository.Backup // the snapshot in it; nil if there is nothing to compare with
	asked  answer             // the member's answer about its content
}

// isBetterThan reports whether m is from a corrupt member, and the file has other content than such a snapshot.
func (f *oldFile) isBetterThan(m *repository.Manifest) bool {
	if !m.Corrupt || f.overwrite {
		return false
	}
	info, err := os.Stat(f.name)
	old, _ := repository.ManifestOf(f.name) // without one, the file counts as good
	return err == nil && info.Size() > 0 && (old == nil || !old.Corrupt || old.StoredBytes != info.Size())
}

// inspect reads which snapshot the file contains. It returns an error if the new
// snapshot, which m describes, must not replace the file.
func (f *oldFile) inspect(ctx context.Context, m *repository.Manifest) error {
	refuse := func(format string, args ...any) error {
		return hint.With(fmt.Errorf("%w: %s", ErrOverwrite, fmt.Sprintf(format, args...)),
			"choose another file name, or replace the file with --overwrite")
	}
	f.backup = nil
	if f.overwrite {
		return nil
	}
	info, err := os.Stat(f.name)
	f.info = info
	missing := errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size() == 0) // as mktemp leaves it
	if err != nil && !missing {
		return err
	}
	old, err := repository.ManifestOf(f.name)
	if beside, statErr := os.Stat(f.name + repository.ManifestSuffix); statErr == nil && (err != nil || old == nil) {
		return refuse("%s (%d bytes) exists, but is not the manifest of that snapshot", f.name+repository.ManifestSuffix, beside.Size())
	}
	if err == nil && old == nil && !missing {
		old = readSetAside(f.name, info)
	}
	switch {
	case err != nil:
		return err
	case missing:
		return nil
	case old == nil || old.StoredBytes != info.Size():
		old, err = describeFile(ctx, f.name, info, m.MemberID)
		if err != nil {
			return refuse("%s: %s", f.name, err)
		}
	case old.ClusterID != m.ClusterID:
		return refuse("%s is a snapshot of cluster %s, but the new snapshot is from cluster %s", f.name, old.ClusterID, m.ClusterID)
	}
	if m.Corrupt && !old.Corrupt {
		return refuse("%s is a good snapshot, but %s has the alarm CORRUPT", f.name, m.Endpoint)
	}
	if reached := max(m.RevisionBefore, m.Revision); old.EarliestRevision() > reached {
		return refuse("%s has revision %d, but %s only has revision %d", f.name, old.EarliestRevision(), m.Endpoint, reached)
	}
	f.backup = &repository.Backup{Manifest: *old}
	return nil
}

// mayBecome returns an error if the new snapshot must not replace the file now.
// Another save may have replaced it since it was inspected.
func (f *oldFile) mayBecome(ctx context.Context, saved *Saved) error {
	info, err := os.Stat(f.name)
	if err == nil && (f.info == nil || !os.SameFile(info, f.info)) {
		f.asked = answer{} // it was about another file
		if err := f.inspect(ctx, saved.Manifest); err != nil {
			return err
		}
	}
	return f.checkSameHistory(saved)
}

// ask asks the member that served the new snapshot about the content of the file.
func (f *oldFile) ask(ctx context.Context, c *candidate, _ *repository.Manifest) {
	if f.backup != nil {
		f.asked.relation, f.asked.why = c.askAbout(ctx, store.NewFolder(filepath.Dir(f.name)), filepath.Base(f.name), f.backup)
	}
}

// checkSameHistory returns an error if the file has another history with the same cluster
// ID: that of another cluster, or of this one before it was restored.
func (f *oldFile) checkSameHistory(saved *Saved) error {
	if f.backup == nil {
		return nil
	}
	found, why := saved.relationTo(f.backup, map[string]answer{f.backup.Name: f.asked})
	if found != another {
		return nil
	}
	return hint.With(fmt.Errorf("%w: %s has a different history with the same cluster ID: %s", ErrOverwrite, f.name, why),
		"choose another file name, or replace the file with --overwrite")
}

// replaced returns a note about the snapshot that was replaced.
func (f *oldFile) replaced() []string {
	if f.backup == nil {
		return nil
	}
	return []string{fmt.Sprintf("replaced the snapshot of %s at revision %d", f.backup.CreatedAt.UTC().Format(time.RFC3339), f.backup.EarliestRevision())}
}

// readSetAside returns the manifest that a killed run has set aside while it replaced a
// compressed or encrypted snapshot, or nil. The content of such a file cannot be checked;
// it is either the old snapshot or its successor.
func readSetAside(name string, info fs.FileInfo) *repository.Manifest {
	dir, base := filepath.Split(name)
	raw, err := regular.ReadFile(filepath.Join(dir, asideName(base)), repository.MaxManifest)
	if err != nil {
		return nil
	}
	m, err := repository.ParseManifest(raw)
	if err != nil || m.Data != base {
		return nil
	}
	file, err := regular.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	if !codec.IsEncoded(file) {
		return nil
	}
	m.StoredBytes = info.Size()
	return m
}

// describeFile examines a snapshot that has no manifest. It returns an error if the
// snapshot's cluster does not have the member.
func describeFile(ctx context.Context, name string, info fs.FileInfo, member string) (*repository.Manifest, error) {
	file, err := regular.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	db, err := mvccdb.Open(io.NewSectionReader(file, 0, info.Size()), info.Size())
	if err != nil {
		return nil, fmt.Errorf("not an etcd snapshot: %w", err)
	}
	state, err := db.State(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range state.Members {
		if output.ID(m.ID) == member {
			report, err := db.Check(ctx, mvccdb.CheckOptions{SkipTrailer: true})
			if err != nil {
				return nil, err
			}
			return &repository.Manifest{CreatedAt: info.ModTime(), Revision: report.Revision, AppliedIndex: state.ConsistentIndex, RaftTerm: state.Term}, nil
		}
	}
	return nil, errors.New("a snapshot of a cluster without the member " + member)
}
