package lookback

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// It changes the user of the process, so it must not be parallel.
func TestAJournalThatOnlyRootCanReadIsAGap(t *testing.T) {
	if os.Geteuid() == 0 {
		if err := syscall.Seteuid(65534); err != nil {
			t.Skip("cannot give up root:", err)
		}
		t.Cleanup(func() {
			if err := syscall.Seteuid(0); err != nil {
				t.Fatal(err)
			}
		})
	}
	const gap = "only root can read the journal of etcd.service"
	for name, tc := range map[string]struct{ journalctl, want string }{
		"the user has a journal":   {"exit 0", gap},
		"the user has none":        {"echo No journal files were opened due to insufficient permissions. >&2; exit 1", gap},
		"in the group, etcd quiet": {`[ "$1" = --unit ] || echo Started a session.`, ""},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "journalctl"), []byte("#!/bin/sh -p\n"+tc.journalctl+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir)
		if got := readRecent(t.Context(), machine.Root(dir), distro.Node{Journal: "etcd.service"}, noon).Unread; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
