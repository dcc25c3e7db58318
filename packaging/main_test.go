package packaging_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"google.golang.org/grpc/grpclog"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/testing/need"
)

// rootVariable names the directory that stands for the root directory, so that a job does not write to that of this machine.
const rootVariable = "TEST_NODE_ROOT"

// The test binary is etcdkit if it is called by this name.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"etcdkit": func() {
		env := cli.System()
		env.RootDir = os.Getenv(rootVariable)
		env.GRPCLog = grpclog.SetLoggerV2 // as main does
		os.Exit(commands.Main(context.Background(), config.TakeArgs(), env))
	}})
}

// tool returns the path of a program that internal/tools pins, and builds it if necessary.
func tool(t *testing.T, name string) string {
	t.Helper()
	need.FirstTier(t)
	cmd := exec.CommandContext(t.Context(), "go", "tool", "-n", "-modfile=../internal/tools/"+name+".mod", name)
	var errs strings.Builder
	cmd.Stderr = &errs
	path, err := cmd.Output()
	if err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, errs.String())
	}
	return strings.TrimSpace(string(path))
}
