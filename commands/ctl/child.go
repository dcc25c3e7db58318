package ctl

import (
	"errors"
	"fmt"
	"os/exec"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// childError returns the error of a command that the user passed to lock or watch.
// The exit code of lock or watch is then that of the command.
func childError(err error, words []string) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return fmt.Errorf("run %q: %w", words[0], err)
	}
	return &cli.ChildExit{Code: childCode(exit.ProcessState)}
}
