package clitest

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/machine"
	"github.com/etcdkit/etcdkit/test/support/leaks"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/process"
)

// Main is the TestMain of a package. The test binary is installed under each of its names, so that scripts go
// through the users' argv[0] dispatch.
func Main(m *testing.M) {
	run := func() {
		if os.Getenv(machine.Variable) == "" { // only a test that asks for the real machine gets it
			_ = os.Setenv(machine.Variable, machine.Root("").Path("/")) // it fails only for an invalid name
		}
		env := cli.System()
		env.GRPCLog = grpclog.SetLoggerV2 // as main does
		applyPatience(env)
		start := time.Now()
		code := commands.Main(context.Background(), settings.TakeArgs(), env)
		if time.Since(start) > time.Second { // the search would double the time of the thousands of short commands
			code = leaks.Check(code)
		}
		os.Exit(code)
	}
	programs := map[string]func(){"etcdkit": run, "etcdctl": run, "etcdutl": run}
	time.Local = time.UTC             // golden files contain times
	cobra.EnablePrefixMatching = true // before tests run side by side that read it
	if programs[filepath.Base(os.Args[0])] == nil {
		process.HeedSignals()
		machinetest.ForgetOperator()
		net.DefaultResolver = resolver()
	}
	testscript.Main(withoutLeaks{m}, programs)
}

// withoutLeaks also fails if the commands that have run in the process of the tests have leaked a goroutine.
type withoutLeaks struct{ *testing.M }

func (m withoutLeaks) Run() int { return leaks.Check(m.M.Run()) }

// PatienceVariable gives the completion of a program under test another time limit. It also tells the program that the
// timeouts in the variables are only for a busy machine, so that it does not wait that long for a port that refuses connections.
const PatienceVariable = "TEST_PATIENCE"

func applyPatience(env *cli.Env) {
	env.CompletionTimeout, _ = time.ParseDuration(env.Getenv(PatienceVariable)) // without it, the default applies
	env.HasTestTimeouts = env.CompletionTimeout > 0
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
