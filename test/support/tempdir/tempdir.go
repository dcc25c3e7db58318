// Package tempdir makes temporary folders for tests that cannot use t.TempDir on every
// machine: the folder for temporary files may be in memory, closed to other users, or
// have a long path.
package tempdir

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// New returns a new folder on a disk that other users can reach. It is removed after the
// test. The test is skipped if the machine has no such folder.
func New(t testing.TB) string {
	t.Helper()
	for _, parent := range []string{cmp.Or(os.Getenv("GOTMPDIR"), os.TempDir()), os.TempDir(), "/tmp", "/var/tmp"} {
		// The kernel reports paths without links.
		parent, err := filepath.EvalSymlinks(parent)
		if err == nil && !inMemory(parent) && isOpen(parent) {
			return create(t, parent)
		}
	}
	t.Skip("needs a directory for temporary files that is on a disk, and open to other users")
	return ""
}

// Short returns a new folder with a short path, for sockets: their paths have at most 104
// bytes. It is removed after the test.
func Short(t testing.TB) string {
	t.Helper()
	return create(t, os.TempDir())
}

func create(t testing.TB, parent string) string {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "etcdkit-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// isOpen reports whether every user can enter a folder.
func isOpen(dir string) bool {
	for {
		info, err := os.Stat(dir)
		if err != nil || info.Mode()&0o001 == 0 {
			return false
		}
		up := filepath.Dir(dir)
		if up == dir {
			return true
		}
		dir = up
	}
}

// InstallProgram puts the running test binary at path, for users who cannot enter the
// folder of the original.
func InstallProgram(t testing.TB, path string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if os.Link(self, path) == nil {
		return
	}
	if err := copyProgram(self, path); err != nil { // the original is on another filesystem
		t.Fatal(err)
	}
}

func copyProgram(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close(), os.Chmod(to, 0o755))
}
