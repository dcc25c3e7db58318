//go:build unix

package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"aead.dev/minisign"
	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// If a pipe has the name of a required regular file, the command fails and does not wait
// for a writer.
func TestAPipeIsNotAcceptedAsAFile(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(unix.Mkfifo(path("pipe.db"), 0o600), os.WriteFile(path("file.db"), []byte("x"), 0o600), unix.Mkfifo(path("file.db.json"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if repository.SingleAt(t.Context(), path("pipe.db"), nil) != nil {
		t.Error("a pipe counts as a file")
	}
	err = os.WriteFile(path("replaced.db"), []byte("x"), 0o600)
	replaced := repository.SingleAt(t.Context(), path("replaced.db"), nil)
	if err := errors.Join(err, os.Remove(path("replaced.db")), unix.Mkfifo(path("replaced.db"), 0o600)); err != nil {
		t.Fatal(err)
	}
	trusting := repository.Signing{Trust: []minisign.PublicKey{{}}} // otherwise, a file that is no manifest is ignored
	for name, read := range map[string]func() error{
		"verify":     func() error { _, err := verify.File(t.Context(), path("pipe.db"), verify.Options{}); return err },
		"a manifest": func() error { _, err := trusting.ManifestOf(path("file.db")); return err },
		"decode":     func() error { return new(stream.Copy).Use(path("pipe.db")) },
		"examine":    func() error { return new(Saved).examine(t.Context(), path("pipe.db")) },
		"replace":    func() error { return (&oldFile{name: path("pipe.db")}).describe(t.Context(), "") },
		"a source": func() error {
			_, err := replaced.Open(t.Context(), "replaced.db", repository.OpenOptions{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			done := make(chan error, 1)
			go func() { done <- read() }()
			select {
			case err := <-done:
				if !errors.Is(err, regular.ErrNotRegular) || errors.Is(err, os.ErrNotExist) {
					t.Errorf("got %v, want ErrNotRegular", err)
				}
			case <-time.After(time.Minute):
				t.Error("it waits for a writer")
			}
		})
	}
}
