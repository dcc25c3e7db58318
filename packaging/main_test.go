package packaging_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/need"
)

func TestMain(m *testing.M) { clitest.Main(m) }

// tool returns the path of a program that tools pins, and builds it if necessary.
func tool(t *testing.T, name string) string {
	t.Helper()
	need.FirstTier(t)
	cmd := exec.CommandContext(t.Context(), "go", "tool", "-n", "-modfile=../tools/"+name+".mod", name)
	var errs strings.Builder
	cmd.Stderr = &errs
	path, err := cmd.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, errs.String())
	}
	return strings.TrimSpace(string(path))
}
