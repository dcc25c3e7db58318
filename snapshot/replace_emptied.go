package snapshot

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
)

// EmptiedSuffix ends the name of an emptied cluster's snapshot that is stored beside one with the data.
const EmptiedSuffix = ".emptied"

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

// stayIfEmptied gives the new snapshot a name beside the file, if it lacks the keys of the file.
func (f *oldFile) stayIfEmptied(ctx context.Context, saved *Saved) error {
	lost := f.keysLostIn(saved.Manifest)
	if lost == nil {
		return nil
	}
	saved.Emptied = hint.With(
		fmt.Errorf("%s was not replaced: %w: most of the oldest keys have vanished, and %s", f.name, repository.ErrLoss, repository.DescribeKeysLeft(lost)),
		"if the loss was an accident, restore that file:%s\nif you deleted the keys on purpose, add --overwrite to one save",
		hint.Command("etcdkit", "snapshot", "restore", f.name, "--dry-run"))
	*f = oldFile{name: f.name + EmptiedSuffix}
	saved.Manifest.Data = filepath.Base(f.name)
	err := f.inspect(ctx, saved.Manifest)
	if err != nil {
		return err
	}
	return f.checkSameHistory(saved)
}
