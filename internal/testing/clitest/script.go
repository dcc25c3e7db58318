package clitest

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/testing/etcdtest"
	"github.com/etcdkit/etcdkit/internal/testing/need"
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

// RunScripts runs the command lines of testdata/script. Each script has its
// own one-member cluster at $ENDPOINT when it asks for one with a first line
// "# cluster".
func RunScripts(t *testing.T) {
	need.FirstTier(t)
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") != "",
		Setup: func(env *testscript.Env) error {
			env.Values[tbKey{}] = env.T()
			// Nobody's own configuration, journal or terminal.
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("XDG_STATE_HOME", env.WorkDir+"/state")
			env.Setenv("ETCDCTL_COMMAND_TIMEOUT", Patience)
			// A real Kubernetes keyspace.
			root, err := moduleRoot()
			env.Setenv("SNAPSHOT", filepath.Join(root, "internal/testing/snapshottest/testdata/kubernetes.db"))
			return err
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits":   exits,
			"cluster": cluster,
		},
	})
}

// cluster starts a throwaway cluster: "cluster [MEMBERS]". Its endpoints are in
// $ENDPOINTS, each alone in $ENDPOINT1 and so on, and etcdkit uses them;
// $DATADIR1 and so on are where they keep their data. The members are processes:
// those of one process would share their metrics with every other test's, and
// what they show would be about somebody else.
func cluster(ts *testscript.TestScript, _ bool, args []string) {
	opts := etcdtest.ServerOptions{Members: 1}
	if len(args) == 1 {
		n, err := strconv.Atoi(args[0])
		ts.Check(err)
		// With etcd's second, a busy machine has elections of its own accord.
		opts.Members, opts.Flags = n, []string{"--heartbeat-interval=500", "--election-timeout=5000"}
	}
	c := etcdtest.StartServers(ts.Value(tbKey{}).(testing.TB), opts)
	ts.Setenv("ENDPOINTS", strings.Join(c.Endpoints(), ","))
	ts.Setenv("ETCDCTL_ENDPOINTS", strings.Join(c.Endpoints(), ","))
	for i, m := range c.Members {
		ts.Setenv("ENDPOINT"+strconv.Itoa(i+1), m.Endpoint)
		ts.Setenv("DATADIR"+strconv.Itoa(i+1), m.DataDir)
	}
}

// tbKey finds a script's test among its values.
type tbKey struct{}

// exits runs a command and compares its exit code: "exits CODE CMD ARG...".
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE CMD [ARG...]")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	err = ts.Exec(args[1], args[2:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		got = exit.ExitCode()
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// moduleRoot returns the folder of go.mod, above the package under test.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(err, errors.New("found no go.mod above the tests"))
}
