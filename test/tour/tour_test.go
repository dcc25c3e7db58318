package tour_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/test/support/clitest"
	"github.com/etcdkit/etcdkit/test/support/golden"
	"github.com/etcdkit/etcdkit/test/support/machinetest"
	"github.com/etcdkit/etcdkit/test/support/need"
	"github.com/etcdkit/etcdkit/test/support/reference"
)

func TestMain(m *testing.M) { clitest.Main(m) }

func TestScripts(t *testing.T) {
	t.Parallel()
	need.FirstTier(t)
	upstream := reference.Path(t, reference.Etcdutl)
	for _, family := range glob(t, "testdata/*") {
		t.Run(filepath.Base(family), func(t *testing.T) {
			t.Parallel()
			testscript.Run(t, testscript.Params{
				Dir:                 family,
				RequireExplicitExec: true,
				UpdateScripts:       golden.Update(),
				Setup:               func(env *testscript.Env) error { return setUp(env, upstream) },
				Cmds:                words,
			})
		})
	}
}

func setUp(env *testscript.Env, upstreamEtcdutl string) error {
	env.Values[tbKey{}] = env.T()
	env.Values[spareKey{}] = &spareMember{}
	// Nobody's own machine, configuration, journal or terminal.
	env.Vars = append(env.Vars, machinetest.Environ(machinetest.New(env.T().(testing.TB)))...)
	env.Setenv("HOME", env.WorkDir)
	env.Setenv("XDG_STATE_HOME", env.WorkDir+"/state")
	env.Vars = append(env.Vars, clitest.Patient()...)
	env.Setenv("UPSTREAM_ETCDUTL", upstreamEtcdutl)
	// A real Kubernetes keyspace.
	snapshot, err := filepath.Abs("../../test/support/snapshottest/testdata/kubernetes.db")
	env.Setenv("SNAPSHOT", snapshot)
	return err
}

func TestEveryCommandIsInTheTour(t *testing.T) {
	t.Parallel()
	var scripts []byte
	for _, path := range glob(t, "testdata/*/*.txtar") {
		script, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		scripts = append(scripts, script...)
	}
	elsewhere := testsOfTheTour(t)
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Hidden {
			return
		}
		for _, child := range cmd.Commands() {
			visit(child)
		}
		// A check that exits with 3 has done its work, too. A line that ends with & is ended by a signal.
		call := regexp.QuoteMeta(cmd.CommandPath())
		works := regexp.MustCompile(`(?m)^((exec|exits [03|]+|eventually) ` + call + `( |$)|! exec ` + call + ` .*&$)`)
		isLeaf := cmd.Runnable() && !cmd.HasSubCommands()
		name := regexp.MustCompile(`(Of|And)(?i:` + strings.NewReplacer("etcdkit ", "", " ", "", "-", "").Replace(cmd.CommandPath()) + `)([A-Z]|$)`)
		if isLeaf && !works.Match(scripts) && !slices.ContainsFunc(elsewhere, name.MatchString) {
			t.Errorf("no script runs %q, and no TestTourOf... has its name", cmd.CommandPath())
		}
	}
	visit(commands.Tree("etcdkit", &cli.Env{}))
}

// testsOfTheTour returns the names of the tests in other packages that make test runs.
func testsOfTheTour(t *testing.T) []string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "grep", "-rho", "--include=*_test.go", `^func TestTour[[:alnum:]]*`, "../..").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if len(found) == 0 {
		t.Fatalf("found no %s: %v", pattern, err)
	}
	return found
}
