//go:build !linux

package process

import (
	"os"
	"syscall"
)

func attr() *syscall.SysProcAttr { return nil }

func halted(*os.Process) (bool, error) { return true, nil } // unknown on this system
