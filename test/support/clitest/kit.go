package clitest

import (
	"testing"
)

// Kit runs etcdkit.
func Kit(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	return Run(t, append([]string{"etcdkit"}, args...)...)
}
