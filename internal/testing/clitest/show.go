package clitest

import (
	"os"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands"
	"github.com/etcdkit/etcdkit/internal/cli"
)

// Show runs a command line, perhaps on a terminal.
func (s *Session) Show(terminal bool, args ...string) Outcome {
	s.T.Helper()
	var out, errs LockedBuffer
	env := &cli.Env{
		In: strings.NewReader(""), Out: &out, Err: &errs, Now: time.Now, OutTTY: terminal,
		Environ: []string{"HOME=" + s.T.TempDir(), "PATH=" + os.Getenv("PATH"), "ETCDCTL_ENDPOINTS=" + s.Endpoint, "ETCDCTL_COMMAND_TIMEOUT=" + Patience, "NO_COLOR=1"},
	}
	code := commands.Main(s.T.Context(), append([]string{"etcdkit"}, args...), env)
	return Outcome{code, out.String(), errs.String()}
}
