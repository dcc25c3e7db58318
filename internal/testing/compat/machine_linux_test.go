//go:build compat

package compat_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/internal/testing/need"
	"github.com/etcdkit/etcdkit/internal/testing/reference"
)

func TestTheJobsOfAReleaseGoOn(t *testing.T) {
	t.Parallel()
	eachRelease(t, "machine.tar.gz", func(t *testing.T, release string) {
		machine := t.TempDir()
		mustOutput(t, machine, "tar", "-xzf", filepath.Join(release, "machine.tar.gz"))
		runOn(t, machine, today, "continue.sh")
	})
}

// recordMachine stores the files that snapshot init and an unfinished node restore leave on a machine.
func recordMachine(t *testing.T, b build, release string) {
	machine := t.TempDir()
	runOn(t, machine, b, "record.sh")
	mustOutput(t, machine, "tar", "--sparse", "--numeric-owner", "--exclude=var/lib/root/*", "-czf", filepath.Join(release, "machine.tar.gz"), "etc", "var")
}

// runOn runs a script of testdata/machine in namespaces of its own, because the files of a machine contain
// absolute paths and fixed ports.
func runOn(t *testing.T, machine string, b build, script string) {
	t.Helper()
	need.Networks(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	scripts := abs(t, "testdata/machine")
	cmd := exec.CommandContext(ctx, "bash", filepath.Join(scripts, script))
	cmd.Dir = machine
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "SCRIPTS=" + scripts, "BIN=" + b.bin, "ETCD=" + reference.Path(t, reference.Etcd37)}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
		Unshareflags: syscall.CLONE_NEWNS,
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		need.Granted(t, need.Namespaces, err)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
