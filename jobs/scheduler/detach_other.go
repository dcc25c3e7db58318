//go:build !unix

package scheduler

import "os/exec"

// detach does nothing on a system without cron.
func detach(*exec.Cmd) {}
