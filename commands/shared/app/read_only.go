package app

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// ReadOnly reports whether ETCDKIT_READ_ONLY is in effect. An invalid value protects, too.
func (a *App) ReadOnly() bool {
	variable, _ := settings.ReadOnly(a.Env)
	return variable != "" && a.Dialect == cli.Native
}

// enforceReadOnly refuses a command that has declared that it changes a cluster or stored data.
func (a *App) enforceReadOnly(cmd *cobra.Command) error {
	replaces, _ := cmd.Flags().GetBool(cmd.Annotations[replacingFlagMark]) // false without such a flag
	changes := cmd.Annotations[changesMark] != "" || cmd.Annotations[storedDataMark] != "" || replaces
	if !changes || dryRun(cmd) || !a.ReadOnly() {
		return nil
	}
	variable, err := settings.ReadOnly(a.Env)
	if err != nil {
		return cli.Usage(hint.With(err, "correct the variable, or unset it"))
	}
	next := "to allow changes, unset " + variable
	if cmd.Flags().Lookup("dry-run") != nil {
		next = "to preview the command, add --dry-run; " + next
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to run %q, because %s is set", PathOf(cmd), variable), "%s", next))
}
