//go:build full

package snapshot_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/s3test"
)

func TestHiddenBackupsComeBackOnMinIO(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("mc"); err != nil {
		t.Skip("mc is not in PATH; CONTRIBUTING.md says how to install it")
	}
	server, home := s3test.StartMinIO(t, nil), t.TempDir()
	testHiddenBackups(t, server, "--lock-until 1d", func(advice string) {
		t.Log(advice)
		for line := range strings.Lines(advice) {
			if !strings.HasPrefix(strings.TrimSpace(line), "mc ") {
				continue
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
			cmd.Env = append(os.Environ(), "HOME="+home, "MC_CONFIG_DIR="+home)
			cmd.Stdin = strings.NewReader(server.AccessKey + "\n" + server.SecretKey + "\n")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
		}
	})
}
