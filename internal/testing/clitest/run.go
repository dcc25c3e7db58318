package clitest

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// Run runs a program in this process.
func Run(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	env := &cli.Env{
		In: strings.NewReader(""), Out: &out, Err: &errs, Now: time.Now, Environ: Environ(t, args),
	}
	code = commands.Main(t.Context(), args, env)
	return code, out.String(), errs.String()
}
