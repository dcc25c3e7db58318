//go:build !windows

package clitest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// WatchFrom runs a script that ends in a watch, and returns it with its output after the
// first event was shown.
func (s *Session) WatchFrom(script string) (*exec.Cmd, *LockedBuffer) {
	s.T.Helper()
	dir := s.T.TempDir()
	if err := os.Symlink("etcdkit", filepath.Join(dir, "etcdctl")); err != nil {
		s.T.Fatal(err)
	}
	Installed(s.T, dir)
	out := &LockedBuffer{}
	cmd := exec.CommandContext(Bounded(s.T), "sh", "-c", script)
	cmd.Env = append(Patient(), "HOME="+dir, "PATH="+dir+":"+os.Getenv("PATH"), "ETCDCTL_ENDPOINTS="+s.Endpoint)
	cmd.Stdout = out
	if err := cmd.Start(); err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() { _ = cmd.Process.Kill() })
	etcdtest.Until(s.T, "it watches", func(context.Context) bool { return strings.Contains(out.String(), "PUT") })
	return cmd, out
}
