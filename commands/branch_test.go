package commands

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// Scripts and aliases put the flags of the connection first.
func TestGlobalFlagsBeforeACommandBuildOnlyThatCommand(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"etcdkit", "etcdctl"} {
		for line, want := range map[string]string{ // "" for the whole tree
			"--endpoints a:1 get put":           "get",
			"--endpoints=a:1 --debug get put":   "get",
			"--user put -w json --hex=true get": "get",
			"-w=json get":                       "get",
			"--user get":                        "",
			"--user":                            "",
			"--prefix get put":                  "",
			"--help get":                        "",
			"-h get":                            "",
			"-- get":                            "",
			"- get":                             "",
			"--debug mem list":                  "",
			"--debug help get":                  "",
			"--debug __complete get":            "",
		} {
			got := ""
			if built := programFor(name, &cli.Env{}, strings.Fields(line)).root.Commands(); len(built) == 1 {
				got = built[0].Name()
			}
			if got != want {
				t.Errorf("%s %s: built %q alone, want %q", name, line, got, want)
			}
		}
	}
}
