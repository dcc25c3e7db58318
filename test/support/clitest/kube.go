package clitest

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
)

// KubeRun runs a kube command with this standard input.
func KubeRun(t *testing.T, input string, args ...string) (code int, out, errs string) {
	t.Helper()
	var stdout, stderr strings.Builder
	env := NewEnv(t, args, &stdout, &stderr)
	env.In = strings.NewReader(input)
	code = commands.Main(t.Context(), append([]string{"etcdkit", "kube"}, args...), env)
	return code, stdout.String(), stderr.String()
}
