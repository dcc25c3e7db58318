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

// ErrOverwrite means that an existing file is not known to be a snapshot, or the manifest of one.
var ErrOverwrite = errors.New("refusing to replace an existing file")

// oldFile is the file that a new snapshot replaces.
type oldFile struct {
	name      string
	overwrite bool // replace any file

	info   fs.FileInfo        // nil if the file does not exist
	backup *repository.Backup // the snapshot in it; nil if there is nothing to compare with
	asked  answer             // the member's answer about its content
	doubt  *doubt             // why the new snapshot must not replace it; nil if inspect has found no reason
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

// inspect reads which snapshot the file contains, and compares it with the new one, which m describes. It returns an error
// if the file may be something else.
func (f *oldFile) inspect(ctx context.Context, m *repository.Manifest) error {
	refuse := func(format string, args ...any) error {
		return hint.With(fmt.Errorf("%w: %s", ErrOverwrite, fmt.Sprintf(format, args...)),
			"choose another file name, or replace the file with --overwrite")
	}
	f.backup, f.doubt = nil, nil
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
		hadManifest := old != nil
		old, err = describeFile(ctx, f.name, info, m.MemberID)
		if err != nil && !hadManifest && !errors.Is(err, errOtherMembers) && !errors.Is(err, mvccdb.ErrDamaged) {
			return refuse("%s: %s", f.name, err)
		}
		if err != nil {
			f.doubt = doubtAboutFile(err)
			return nil
		}
	case old.ClusterID != m.ClusterID:
		f.doubt = &doubt{ofOtherCluster, fmt.Sprintf("it is a snapshot of cluster %s, but the new snapshot is from cluster %s", old.ClusterID, m.ClusterID)}
		return nil
	}
	if m.Corrupt && !old.Corrupt {
		return refuse("%s is a good snapshot, but %s has the alarm CORRUPT", f.name, m.Endpoint)
	}
	if reached := max(m.RevisionBefore, m.Revision); old.EarliestRevision() > reached {
		f.doubt = &doubt{ofLoss, fmt.Sprintf("it has revision %d, but %s only has revision %d", old.EarliestRevision(), m.Endpoint, reached)}
		if !m.Quorum || old.CreatedAt.After(m.CreatedAt) {
			f.doubt.kind = ofAge
		}
		return nil
	}
	f.backup = &repository.Backup{Manifest: *old}
	return nil
}

// inspectAgain repeats inspect if another save has replaced the file since.
func (f *oldFile) inspectAgain(ctx context.Context, m *repository.Manifest) error {
	info, err := os.Stat(f.name)
	if err == nil && (f.info == nil || !os.SameFile(info, f.info)) {
		f.asked = answer{} // it was about another file
		return f.inspect(ctx, m)
	}
	return nil
}

// ask asks the member that served the new snapshot about the content of the file.
func (f *oldFile) ask(ctx context.Context, c *candidate, _ *repository.Manifest) {
	if f.backup != nil {
		f.asked.relation, f.asked.why = c.askAbout(ctx, store.NewFolder(filepath.Dir(f.name)), filepath.Base(f.name), f.backup)
	}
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

var errOtherMembers = errors.New("it is a snapshot of a cluster without the member")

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
	if len(state.Members) == 0 {
		return nil, fmt.Errorf("%w: it lists no member", mvccdb.ErrDamaged)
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
	return nil, fmt.Errorf("%w %s", errOtherMembers, member)
}
