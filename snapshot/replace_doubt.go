package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// The endings of a snapshot that is stored beside the file.
const (
	emptiedSuffix = ".emptied"  // it may lack data that the file has
	lastSuffix    = ".emptied2" // and that the first such snapshot has; this file gets no check, so that no snapshot is dropped
	corruptSuffix = ".corrupt"  // it may have wrong data
)

// errWorseValues is the Doubt about a snapshot with a destroyed value, until SaveFile can word it.
var errWorseValues = errors.New("the file may have a value intact that is now destroyed")

// doubt says why a snapshot must not replace a file. In its text, "it" is the file.
type doubt struct {
	kind doubtKind
	text string
}

type doubtKind int

const (
	ofLoss         doubtKind = iota // the cluster lacks data of the file
	ofOtherCluster                  // or of a restored one
	ofAge                           // the member is behind, or another save was faster
	ofDamage                        // the file cannot be compared
)

// explain returns the error of the save.
func (d *doubt) explain(name string) error {
	restore := hint.Command("etcdkit", "snapshot", "restore", name, "--dry-run")
	err := fmt.Errorf("%s was not replaced: %s", name, d.text)
	switch d.kind {
	case ofLoss:
		return hint.With(fmt.Errorf("%s was not replaced: %w: %s", name, repository.ErrLoss, d.text),
			"if the loss was an accident, restore that file:%s\nif it was on purpose, copy the file if you may need it, and add --overwrite to one save", restore)
	case ofOtherCluster:
		return hint.With(err, "if the cluster has lost its data, restore that file:%s\n"+
			"if you have restored or replaced the cluster on purpose, copy the file if you may need it, and add --overwrite to one save; for another cluster, choose another file", restore)
	case ofAge:
		return hint.With(err, "if no other save was running, check the cluster:%s", hint.Command("etcdkit", "health"))
	default:
		return hint.With(err, "if the cluster has all its data, add --overwrite to one save")
	}
}

// chooseFile returns the file that the new snapshot replaces, and sets Doubt if that is not name.
func (s *Saved) chooseFile(ctx context.Context, c *candidate, name string) (*oldFile, error) {
	names := []string{name, name + emptiedSuffix, name + lastSuffix}
	s.Doubt = nil
	for i, checked := range names[:2] {
		f, err := identify(checked)
		if err == nil && f.info != nil {
			err = f.describe(ctx, s.Manifest.ClusterID)
		}
		switch {
		case i > 0 && errors.Is(err, ErrOverwrite): // the snapshot must not be dropped for that
			continue
		case err != nil || f.info == nil:
			return f, err
		case s.Manifest.Corrupt && (f.content == nil || !f.content.Corrupt):
			s.Doubt = cmp.Or(s.Doubt, fmt.Errorf("%s was not replaced: %w", name, s.Judge(true)))
			return &oldFile{name: name + corruptSuffix}, nil
		}
		if d := f.findDoubt(ctx, c, s, slices.ContainsFunc(names[i+1:], f.isOlderThan)); d != nil {
			s.Doubt = cmp.Or(s.Doubt, d.explain(name))
			continue
		}
		if f.hasBetterValues(s) {
			s.Doubt = cmp.Or(s.Doubt, errWorseValues)
			return &oldFile{name: name + corruptSuffix}, nil
		}
		return f, nil
	}
	s.Doubt = fmt.Errorf("%w; %s was not replaced either, so the new snapshot is in %s, which the next such save replaces without a check", s.Doubt, names[1], names[2])
	return &oldFile{name: names[2]}, nil
}

// findDoubt compares the new snapshot with that in the file, and returns nil if it may replace the file. wasLost means
// that a later snapshot was doubtful, so that other keys do not end the alert.
func (f *oldFile) findDoubt(ctx context.Context, c *candidate, s *Saved, wasLost bool) *doubt {
	m, old := s.Manifest, f.content
	switch {
	case old == nil:
		return &doubt{ofDamage, "it is damaged or differs from its manifest, so it cannot be compared with the new snapshot"}
	case old.ClusterID != m.ClusterID: // only the manifest of an encrypted file says that
		return &doubt{ofOtherCluster, fmt.Sprintf("it is a snapshot of cluster %s, but the new snapshot is from cluster %s", old.ClusterID, m.ClusterID)}
	}
	if reached := max(m.RevisionBefore, m.Revision); old.EarliestRevision() > reached {
		d := &doubt{ofLoss, fmt.Sprintf("the file has revision %d, but %s only has revision %d", old.EarliestRevision(), m.Endpoint, reached)}
		if !m.Quorum || old.CreatedAt.After(m.CreatedAt) {
			d.kind = ofAge
		}
		return d
	}
	lost, hasVanished := m.Facts().WipeAfter(old.Facts(), wasLost)
	if lost != nil && !old.Corrupt {
		return &doubt{ofLoss, "most keys have vanished, and " + repository.DescribeKeysLeft(lost)}
	}
	if hasVanished { // an application may have replaced them, or it writes again after an accident
		f.keptAs = repository.KeptName(f.name, "deletion")
	}
	found, why := f.compareHistory(ctx, c, s)
	switch {
	case found != another:
		return nil
	case old.Encrypted() && !m.Facts().IsRestoredSince(old.Facts()):
		return &doubt{ofLoss, "it has a different history with the same cluster ID: " + why}
	}
	return &doubt{ofOtherCluster, "it has a different history: " + why}
}

// compareHistory looks for a contradiction between the file and the cluster. A restore begins a new raft log, so that
// alone is none, unless the file is encrypted. But the restore may have been from an older backup. So the file is then
// marked to be kept, unless the cluster has its last write.
func (f *oldFile) compareHistory(ctx context.Context, c *candidate, s *Saved) (relation, string) {
	old := &repository.Backup{Manifest: *f.content}
	hasNewLog := s.Manifest.Facts().IsRestoredSince(old.Facts()) || s.otherLogThan(old) != ""
	if !old.Encrypted() {
		old.AppliedIndex, old.RaftTerm = 0, 0
	}
	var asked answer
	if !c.replaced {
		asked.relation, asked.why = c.askAbout(ctx, store.NewFolder(filepath.Dir(f.name)), filepath.Base(f.name), old)
	}
	found, why := s.relationTo(old, map[string]answer{old.Name: asked})
	if found == another || !hasNewLog || old.Encrypted() || old.Revision == 1 {
		return found, why
	}
	found = unproven
	if last, _ := f.lastWrite(ctx); last != nil && !last.Tombstone && !c.replaced { // what cannot be read proves nothing
		found, why = c.askAboutChanges(ctx, []*mvccpb.KeyValue{changeOf(*last)}, nil)
	}
	if found == unproven {
		f.keptAs, f.isRestored = repository.KeptName(f.name, fmt.Sprint("restore-", old.Revision)), true
	}
	return found, why
}

// hasBetterValues judges the zeros of the new snapshot, and reports whether it has a destroyed value that the file may have intact.
func (f *oldFile) hasBetterValues(saved *Saved) bool {
	previous := *f.content
	previous.Name = ""                         // a file has no place in a repository
	if f.isRestored && previous.Zeros != nil { // an older backup may have had values that the file no longer has
		previous.Zeros = &repository.Zeros{Destroyed: previous.Zeros.Destroyed}
	}
	saved.judgeZeros(&previous)
	if saved.Manifest.Zeros == nil {
		return false
	}
	return slices.ContainsFunc(saved.Manifest.Zeros.Destroyed, func(v timeline.DestroyedValue) bool {
		return v.IsOpen() && (previous.Zeros == nil || !slices.Contains(previous.Zeros.Destroyed, v))
	})
}
