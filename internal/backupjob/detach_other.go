//go:build !unix

package backupjob

import "os/exec"

// detach does nothing on a system without cron.
func detach(*exec.Cmd) {}
