package clitest

import (
	"testing"

	"github.com/etcdkit/etcdkit/commands"
)

// Run runs a program in this process.
func Run(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs LockedBuffer
	code = commands.Main(t.Context(), args, NewEnv(t, args, &out, &errs))
	return code, out.String(), errs.String()
}
