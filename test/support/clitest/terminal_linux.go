package clitest

import (
	"os/exec"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/pty"
)

// OnTerminal returns what a program shows on a terminal, after a newline.
func OnTerminal(t *testing.T, columns int, cmd *exec.Cmd) string {
	t.Helper()
	term := pty.Start(t, columns, cmd)
	return "\n" + term.End()
}
