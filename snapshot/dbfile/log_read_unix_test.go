//go:build unix

package dbfile

import (
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// A pipe in the place of a segment is refused at once, without waiting for a
// writer.
func TestAPipeIsNotASegmentOfALog(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mkfifo(filepath.Join(dir, "0000000000000000-0000000000000000.wal"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readLog(t.Context(), dir); !errors.Is(err, regular.ErrNotRegular) {
		t.Errorf("readLog: %v, want ErrNotRegular", err)
	}
	if err := refusePipes(dir); !errors.Is(err, regular.ErrNotRegular) {
		t.Errorf("refusePipes: %v, want ErrNotRegular", err)
	}
}
