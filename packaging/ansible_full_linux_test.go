//go:build full

package packaging_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/need"
)

// newestAnsible returns a program from the directory of ansible-lint, which CONTRIBUTING.md installs with the newest Ansible.
func newestAnsible(t *testing.T, name string) string {
	t.Helper()
	return filepath.Join(filepath.Dir(need.Program(t, "ansible-lint")), name)
}

func TestTheRoleWithTheNewestAnsible(t *testing.T) {
	t.Parallel()
	testTheRole(t, newestAnsible(t, "ansible-playbook"))
}

func TestTheRolePassesAnsibleLint(t *testing.T) {
	t.Parallel()
	lint, folder := newestAnsible(t, "ansible-lint"), t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("ansible")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), lint, "--offline", "--strict", "--nocolor")
	cmd.Dir, cmd.Env = folder, []string{"PATH=" + filepath.Dir(lint) + ":/usr/bin:/bin", "HOME=" + t.TempDir(), "LC_ALL=C.UTF-8"}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("ansible-lint: %v\n%s", err, out)
	}
}
