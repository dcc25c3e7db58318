package clitest

import (
	"github.com/etcdkit/etcdkit/commands"
)

// Show runs a command line, perhaps on a terminal.
func (s *Session) Show(terminal bool, args ...string) Outcome {
	s.T.Helper()
	var out, errs LockedBuffer
	env := s.newEnv(args, &out, &errs)
	env.OutTTY, env.Environ = terminal, append(env.Environ, "NO_COLOR=1")
	code := commands.Main(s.T.Context(), append([]string{"etcdkit"}, args...), env)
	return Outcome{code, out.String(), errs.String()}
}
