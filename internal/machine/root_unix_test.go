//go:build unix

package machine_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

func TestPath(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		root       machine.Root
		name, want string
	}{
		{machine.Local, "/etc/systemd/system/", "/etc/systemd/system/"},
		{"/m", "/etc/etcdkit", "/m/etc/etcdkit"},
		{"/m/", "/etc/etcdkit", "/m/etc/etcdkit"},
		{"/m", "/m/etc/etcdkit", "/m/etc/etcdkit"},
		{"/m", "/mnt", "/m/mnt"},
		{"/m", "default.etcd", "default.etcd"},
		{"/m", "", ""},
	} {
		if got := c.root.Path(c.name); got != c.want {
			t.Errorf("%q on %q is %q, want %q", c.name, c.root, got, c.want)
		}
	}
}

func TestTheZeroMachineHasNothingAndTakesNothing(t *testing.T) {
	t.Parallel()
	var none machine.Root
	if _, err := fs.Stat(none, "etc"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it has /etc: %v", err)
	}
	if err := os.MkdirAll(none.Path("/var/lib/etcdkit"), 0o700); err == nil {
		t.Error("a directory was created")
	}
}

func TestAMachineHasItsOwnFiles(t *testing.T) {
	t.Parallel()
	root := machinetest.New(t, fstest.MapFS{"etc/a": {Data: []byte("a")}, "etc/b": {Data: []byte("a"), Mode: fs.ModeSymlink}})
	names, err := fs.Glob(root, "*/*")
	target, linkErr := fs.ReadLink(root, "etc/b")
	text, readErr := fs.ReadFile(root, "etc/b")
	if err := errors.Join(err, linkErr, readErr); err != nil || len(names) != 2 || target != "a" || string(text) != "a" {
		t.Errorf("found %q, and a link to %q with %q: %v", names, target, text, err)
	}
}

func TestAMachineRunsOnlyItsOwnPrograms(t *testing.T) {
	root := machinetest.New(t, fstest.MapFS{"bin/systemctl": {Data: []byte("#!/bin/sh\necho own\n"), Mode: 0o700}})
	t.Setenv("PATH", root.Path("/bin")+string(filepath.ListSeparator)+os.Getenv("PATH"))
	if out, err := root.Command(t.Context(), "systemctl").Output(); err != nil || string(out) != "own\n" {
		t.Errorf("its own program printed %q: %v", out, err)
	}
	if err := root.Command(t.Context(), "true").Run(); !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("a program of the real machine: got %v, want that it is missing", err)
	}
	if err := machine.Local.Command(t.Context(), "true").Run(); err != nil {
		t.Errorf("on the real machine: %v", err)
	}
}
