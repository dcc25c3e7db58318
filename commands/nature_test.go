package commands

import (
	"regexp"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// The journal must not miss a command that changes a cluster.
func TestEveryCommandSaysIfItChangesACluster(t *testing.T) {
	t.Parallel()
	eachCommand(Tree("etcdkit", &cli.Env{}), func(cmd *cobra.Command) {
		if cmd.HasParent() && !cmd.HasSubCommands() && !app.HasNature(cmd) {
			t.Errorf("%s: set Annotations to app.Changes or app.ChangesNothing", cmd.CommandPath())
		}
	})
}

// The author of a script must learn from the help that a command can refuse a change.
func TestTheHelpOfAGuardedCommandDescribesTheGuard(t *testing.T) {
	t.Parallel()
	guard := regexp.MustCompile(`(?i)refuse|--yes`)
	eachCommand(Tree("etcdkit", &cli.Env{}), func(cmd *cobra.Command) {
		if app.IsGuarded(cmd) && !guard.MatchString(cmd.Long) {
			t.Errorf("%s: the help does not say when the command refuses or requires --yes:\n%s", cmd.CommandPath(), cmd.Long)
		}
	})
}
