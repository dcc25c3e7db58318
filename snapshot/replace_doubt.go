package snapshot

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// EmptiedSuffix ends the name of a snapshot that is stored beside the file, because it may lack data that the file has.
const EmptiedSuffix = ".emptied"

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

// doubtAboutFile explains an error of describeFile.
func doubtAboutFile(err error) *doubt {
	if errors.Is(err, errOtherMembers) {
		return &doubt{ofOtherCluster, err.Error()}
	}
	return &doubt{ofDamage, "it is damaged or differs from its manifest, so it cannot be compared with the new snapshot"}
}

// explain returns the error of the save.
func (d *doubt) explain(name string) error {
	restore := hint.Command("etcdkit", "snapshot", "restore", name, "--dry-run")
	err := fmt.Errorf("%s was not replaced: %s", name, d.text)
	switch d.kind {
	case ofLoss:
		return hint.With(fmt.Errorf("%s was not replaced: %w: %s", name, repository.ErrLoss, d.text),
			"if the loss was an accident, restore that file:%s\nif it was on purpose, add --overwrite to one save", restore)
	case ofOtherCluster:
		return hint.With(err, "if the cluster has lost its data, restore that file:%s\n"+
			"if you have restored or replaced the cluster on purpose, add --overwrite to one save; for another cluster, choose another file", restore)
	case ofAge:
		return hint.With(err, "if no other save was running, check the cluster:%s", hint.Command("etcdkit", "health"))
	default:
		return hint.With(err, "if the cluster has all its data, add --overwrite to one save")
	}
}

// keysLostIn returns the keys of the file that a new snapshot lacks, or nil. A later snapshot beside the file shows that
// they were lost before, so that other keys do not end the alert.
func (f *oldFile) keysLostIn(m *repository.Manifest) *timeline.Wipe {
	if f.backup == nil || f.backup.Corrupt {
		return nil
	}
	beside, _ := repository.ManifestOf(f.name + EmptiedSuffix) // without one, only the two snapshots count
	wasLost := beside != nil && beside.ClusterID == m.ClusterID && beside.CreatedAt.After(f.backup.CreatedAt)
	return m.Facts().WipeAfter(f.backup.Facts(), wasLost)
}

// findDoubt compares the whole snapshot with the file. It returns nil if it may replace the file.
func (f *oldFile) findDoubt(saved *Saved) *doubt {
	if f.backup == nil {
		return f.doubt
	}
	if lost := f.keysLostIn(saved.Manifest); lost != nil {
		return &doubt{ofLoss, "most of the oldest keys have vanished, and " + repository.DescribeKeysLeft(lost)}
	}
	found, why := saved.relationTo(f.backup, map[string]answer{f.backup.Name: f.asked})
	if found != another {
		return nil
	}
	d := &doubt{ofLoss, "it has a different history with the same cluster ID: " + why}
	if saved.Manifest.Facts().IsRestoredSince(f.backup.Facts()) {
		d.kind = ofOtherCluster
	}
	return d
}

// chooseName gives the new snapshot a name beside the file if it must not replace it. A file with that name is replaced without
// checks, so that no snapshot is dropped.
func (f *oldFile) chooseName(saved *Saved) {
	suffix := ""
	if d := f.findDoubt(saved); d != nil {
		suffix, saved.Doubt = EmptiedSuffix, d.explain(f.name)
	} else if f.hasBetterValues(saved) {
		suffix = CorruptSuffix
	}
	if suffix != "" {
		*f = oldFile{name: f.name + suffix}
		saved.Manifest.Data = filepath.Base(f.name)
	}
}

// hasBetterValues judges the zeros of the new snapshot, and reports whether it has a destroyed value that the file may have intact.
func (f *oldFile) hasBetterValues(saved *Saved) bool {
	if f.backup == nil {
		saved.judgeZeros(nil)
		return false
	}
	previous := f.backup.Manifest
	previous.Name = "" // a file has no place in a repository
	saved.judgeZeros(&previous)
	if saved.Manifest.Zeros == nil {
		return false
	}
	return slices.ContainsFunc(saved.Manifest.Zeros.Destroyed, func(v timeline.DestroyedValue) bool {
		return v.IsOpen() && (previous.Zeros == nil || !slices.Contains(previous.Zeros.Destroyed, v))
	})
}
