package clitest

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/testing/process"
)

// Main is the TestMain of a package. The test binary is installed under each of its names, so that scripts go
// through the users' argv[0] dispatch.
func Main(m *testing.M) {
	run := func() {
		env := cli.System()
		env.GRPCLog = grpclog.SetLoggerV2 // as main does
		if root := os.Getenv(RootVariable); root != "" {
			env.Root, env.RootDir = os.DirFS(root), root
		}
		env.CompletionTimeout, _ = time.ParseDuration(os.Getenv(CompletionVariable)) // without it, the default applies
		os.Exit(commands.Main(context.Background(), config.TakeArgs(), env))
	}
	programs := map[string]func(){"etcdkit": run, "etcdctl": run, "etcdutl": run}
	time.Local = time.UTC             // golden files contain times
	cobra.EnablePrefixMatching = true // before tests run side by side that read it
	if programs[filepath.Base(os.Args[0])] == nil {
		process.HeedSignals()
		net.DefaultResolver = resolver()
	}
	testscript.Main(m, programs)
}

// RootVariable names a folder that stands for the root folder of the node on which the program runs.
const RootVariable = "TEST_NODE_ROOT"

// CompletionVariable gives the completion of a program under test another time limit.
const CompletionVariable = "TEST_COMPLETION_TIMEOUT"

// Patience is how long a command waits for an answer in a test that is not about
// how long: the default is too short for a busy machine.
const Patience = "2m"

// Environ is the environment of a command line in a test: no home but an empty one, and
// patience. etcdctl refuses the variable beside the flag.
func Environ(t *testing.T, args []string) []string {
	t.Helper()
	env := []string{"HOME=" + t.TempDir(), "XDG_STATE_HOME=" + t.TempDir()}
	hasFlag := func(name string) bool {
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, name) })
	}
	if !hasFlag("--command-timeout") {
		env = append(env, "ETCDCTL_COMMAND_TIMEOUT="+Patience)
	}
	if hasFlag("--user") && !hasFlag("--dial-timeout") { // a login has the time limit of a connection
		env = append(env, "ETCDCTL_DIAL_TIMEOUT="+Patience)
	}
	return env
}

// Bounded ends a process that a test would wait for for ever.
func Bounded(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Installed puts the test binary into dir under etcdkit's name, for tests that
// start it as a process of its own.
func Installed(t *testing.T, dir string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	etcdkit := filepath.Join(dir, "etcdkit")
	if err := os.Symlink(self, etcdkit); err != nil {
		t.Fatal(err)
	}
	return etcdkit
}
