package clitest

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// Kit runs etcdkit.
func Kit(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	env := cli.System()
	var stdout, stderr strings.Builder
	env.In, env.Out, env.Err, env.Live, env.OutTTY = strings.NewReader(""), &stdout, &stderr, false, false
	env.Environ = Environ(t, args)
	code = commands.Main(t.Context(), append([]string{"etcdkit"}, args...), env)
	return code, stdout.String(), stderr.String()
}
