//go:build full

package objects

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/kubetest"
)

// Every protobuf object that a current API server writes must decode to the JSON of
// Kubernetes' own types.
func TestObjectsOfAnAPIServer(t *testing.T) {
	t.Parallel()
	c := kubetest.Start(t)
	c.Fill(t)
	c.AddWebhooks(t)
	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	if err := os.WriteFile(snapshot, c.Snapshot(t), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "run", ".", snapshot)
	cmd.Dir = "testdata/typed"
	output, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	all := typed(t, output)
	compareTyped(t, storedIn(t, snapshot), all)
	t.Logf("compared %d objects", len(all))
}
