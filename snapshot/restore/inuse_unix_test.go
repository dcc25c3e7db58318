//go:build unix

package restore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// A pipe in the place of the database is refused at once, without waiting for a
// writer.
func TestAPipeIsNotADatabaseInUse(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.MkdirAll(path("data/member/snap"), 0o700), unix.Mkfifo(path("data/member/snap/db"), 0o600), os.WriteFile(path("file"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if err := refuseInUse(path("data")); !errors.Is(err, regular.ErrNotRegular) {
		t.Errorf("got %v, want ErrNotRegular", err)
	}
	if err := errors.Join(refuseInUse(path("nothing")), refuseInUse(path("file"))); err != nil {
		t.Errorf("without a database: %v", err)
	}
}
