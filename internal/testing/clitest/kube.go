package clitest

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// KubeRun runs a kube command with this standard input.
func KubeRun(t *testing.T, input string, args ...string) (code int, out, errs string) {
	t.Helper()
	env := cli.System()
	var stdout, stderr strings.Builder
	env.In, env.Out, env.Err, env.Live, env.OutTTY, env.Environ = strings.NewReader(input), &stdout, &stderr, false, false, nil
	code = commands.Main(t.Context(), append([]string{"etcdkit", "kube"}, args...), env)
	return code, stdout.String(), stderr.String()
}
