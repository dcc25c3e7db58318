// Package commandstest checks the command lines in guides and in the files of package
// packaging.
package commandstest

import (
	"errors"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// CheckLine fails the test if words are not a command of etcdkit with valid flags and
// arguments, and reports whether they are. words do not include the name of the program.
func CheckLine(t *testing.T, words []string) bool {
	t.Helper()
	root := commands.Tree("etcdkit", &cli.Env{})
	cmd, rest, err := root.Find(words)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	switch {
	case errors.Is(err, pflag.ErrHelp) && cmd != root: // it needs no arguments
	case err != nil:
		t.Errorf("%q: %v", words, err)
		return false
	case cmd == root, !cmd.Runnable(), cmd.Args != nil && cmd.Args(cmd, cmd.Flags().Args()) != nil:
		t.Errorf("%q is not a complete command line", words)
		return false
	}
	return true
}
