//go:build full

package schema

import (
	"os/exec"
	"testing"
)

// The schema must match the output of the generator for the pinned versions of
// Kubernetes' modules.
func TestTheSchemaIsUpToDate(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "go", "run", ".", "-check", "../../../objects/internal/schema/schema.txt")
	cmd.Dir = "../../../tools/gen/schema"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
