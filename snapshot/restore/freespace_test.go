package restore_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

func TestARestoreThatCannotFitIsRefusedAndLeavesNothing(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "m1.etcd")
	src := snapshottest.Source(snapshottest.Kubernetes())
	src.Size = 1 << 60
	if _, err := restore.Run(t.Context(), src, snapshottest.Single(dir)); !errors.Is(err, freespace.ErrTooLittle) {
		t.Errorf("got %v, want freespace.ErrTooLittle", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("stat of the target: %v, want it removed", err)
	}
}
