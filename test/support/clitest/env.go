package clitest

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
)

// Patience is how long a command waits for an answer in a test that is not about
// how long: the default is too short for a busy machine.
const Patience = "2m"

// NewEnv returns the surroundings of a command line that runs in this process: the machine and the variables of
// Environ, no input, and no terminal.
func NewEnv(t *testing.T, args []string, out, errs io.Writer) *cli.Env {
	t.Helper()
	env := &cli.Env{In: strings.NewReader(""), Out: out, Err: errs, Now: time.Now, Environ: Environ(t, args)}
	env.Machine = machine.Root(env.Getenv(machine.Variable))
	applyPatience(env)
	return env
}

// Environ is the environment of a command line in a test: an empty machine, an empty home, and patience.
func Environ(t *testing.T, args []string) []string {
	t.Helper()
	env := append(machinetest.Environ(machinetest.New(t)), "HOME="+t.TempDir(), "XDG_STATE_HOME="+t.TempDir())
	return append(env, Patient(args...)...)
}

// Patient returns the variables that give a command line Patience, apart from the time limits that it sets itself.
// etcdctl refuses a variable beside its flag.
func Patient(args ...string) []string {
	env := []string{PatienceVariable + "=" + Patience}
	hasFlag := func(name string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, name) })
	}
	if !hasFlag("--command-timeout") {
		env = append(env, "ETCDCTL_COMMAND_TIMEOUT="+Patience)
	}
	if !hasFlag("--dial-timeout") { // a login has the time limit of a connection
		env = append(env, "ETCDCTL_DIAL_TIMEOUT="+Patience)
	}
	return env
}
