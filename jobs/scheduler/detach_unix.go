//go:build unix

package scheduler

import (
	"os/exec"
	"syscall"
	"time"
)

// detach starts a command in a session of its own, so it has no terminal at which to ask for a password. If the
// context ends, the shell and its children get SIGTERM.
func detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
}
