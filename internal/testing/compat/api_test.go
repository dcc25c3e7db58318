//go:build compat && unix

package compat_test

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestTheGoAPIStaysCompatible(t *testing.T) {
	t.Parallel()
	eachRelease(t, "api.zip", func(t *testing.T, release string) {
		if changes := today.apidiff(t, "-incompatible", filepath.Join(release, "api.zip"), module); changes != "" {
			t.Errorf("incompatible changes:\n%s", changes)
		}
	})
}

// apidiff runs the pinned version of the tool on the module of a build.
func (b build) apidiff(t *testing.T, args ...string) string {
	t.Helper()
	tool := mustOutput(t, root, "go", "tool", "-n", "-modfile=internal/tools/apidiff.mod", "apidiff")
	return mustOutput(t, b.source, strings.TrimSpace(tool), append([]string{"-m"}, args...)...)
}
