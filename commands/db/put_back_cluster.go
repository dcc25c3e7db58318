package db

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// checkRepositoryCluster refuses to choose between the cluster of the repository and the one that other commands use.
// Both are likely: the keys may be lost in the first, or be copied to the second.
func checkRepositoryCluster(a *app.App, cmd *cobra.Command) error {
	return refuseToChoose(a, cmd, "@"+a.Global.Target().Name+" belongs to", a.Global.TargetCluster(), a.Global.UsualCluster())
}

// checkBackupCluster is checkRepositoryCluster for the context that has saved a backup, if this machine has it.
func checkBackupCluster(a *app.App, cmd *cobra.Command, savedBy string) error {
	g := &a.Global
	i := slices.IndexFunc(g.File.WithJobFile(a.Env), func(file *settings.File) bool { return file.Contexts[savedBy] != nil })
	if i < 0 {
		return nil
	}
	used := g.UsualCluster()
	switch {
	case used.Title != "":
	case g.Target().Name != "":
		used = g.TargetCluster()
	default:
		used = g.ContextCluster(g.File, "")
	}
	return refuseToChoose(a, cmd, "the backup is from", g.ContextCluster(g.File.WithJobFile(a.Env)[i], savedBy), used)
}

func refuseToChoose(a *app.App, cmd *cobra.Command, origin string, own, used settings.Candidate) error {
	if a.Global.IsClusterTyped() || !own.Differs(used) {
		return nil
	}
	login := slices.DeleteFunc(a.Global.ConnectionArgs(), func(arg string) bool {
		return strings.HasPrefix(arg, "--context=") || (strings.HasPrefix(arg, "--config=") && a.Global.Typed("config"))
	})
	flags := append(sources.OwnFlags(cmd), sources.GivenFlags(cmd.Flags(), func(flag string) bool { return flag == "yes" || flag == "force" })...)
	command := func(c settings.Candidate) string {
		return hint.Command(slices.Concat([]string{"etcdkit"}, c.Args, login, []string{"db", "put-back", cmd.Flags().Arg(0)}, flags)...)
	}
	return cli.Guard(hint.With(fmt.Errorf("refusing to guess the cluster: %s %s, but you are using %s", origin, own.Title, used.Title),
		"to put the keys back into %s:%s\nto copy them to %s:%s", own.Title, command(own), used.Title, command(used)))
}
