//go:build unix

package etcd_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/regular"
)

// A certificate file that is a pipe, or has no end, is refused at once.
func TestCertificateFilesAreRegular(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{pipe, "/dev/zero"} {
		for _, files := range []etcd.TLS{{CACert: file}, {Cert: file, Key: file}} {
			c := config("https://127.0.0.1:1")
			c.TLS = files
			done := make(chan error, 1)
			go func() { done <- c.CheckFiles() }()
			select {
			case err := <-done:
				if !errors.Is(err, regular.ErrNotRegular) {
					t.Errorf("%+v: %v, want that it is not a regular file", files, err)
				}
			case <-time.After(time.Minute):
				t.Fatalf("%+v: it waits", files)
			}
		}
	}
}
