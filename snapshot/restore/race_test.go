package restore

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/sweepers"
)

// The stages of a new restore, in the target and beside a separate WAL directory,
// are not mistaken for those of an interrupted one.
func TestStagesAreMadeBesideSweepers(t *testing.T) {
	dir, wal := t.TempDir(), filepath.Join(t.TempDir(), "wal")
	open := func() (*stagedDir, error) { return openStagedDir(t.Context(), Options{DataDir: dir, WALDir: wal}, 0) }
	sweepers.Beside(t, sweepers.Load{Starters: 2, Sweepers: 1, Starts: 60}, func(int) error {
		target, err := open()
		if err != nil {
			return err
		}
		return target.close()
	}, func() error {
		for _, at := range []string{dir, filepath.Dir(wal)} {
			if left, err := stages().Sweep(at); err != nil || len(left) > 0 {
				return errors.Join(err, fmt.Errorf("not removed: %v", left))
			}
		}
		return nil
	})
}
