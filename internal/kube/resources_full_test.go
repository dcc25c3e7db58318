//go:build full

package kube

import (
	"os/exec"
	"testing"
)

// The table must match the output of the generator for the pinned version of
// Kubernetes.
func TestTheTableOfResourcesIsUpToDate(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "run", ".", "-check", "../../../internal/kube/resources_generated.go")
	cmd.Dir = "../../tools/gen/resources"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
