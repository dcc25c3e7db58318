// Package ctl contains etcdctl's commands in two dialects: upstream's, under the
// name etcdctl, and etcdkit's own. It works with clusters, not with files of a
// stopped member, which are the subject of package utl.
//
// A command is a constructor that takes the tree, in a file of its own. It
// reads flags, makes one request and lists the forms of the result; the tree
// connects, prints and reports by its dialect.
package ctl

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
)

// The groups of the root's help page.
const (
	groupKV          = "kv"
	groupMaintenance = "cluster maintenance"
	groupConcurrency = "concurrency"
	groupAuth        = "authentication"
	groupUtility     = "utility"
)

// groups returns the groups that the commands are in, for the root of a tree.
func groups() []*cobra.Group {
	return []*cobra.Group{
		{ID: groupKV, Title: "Key-value commands"},
		{ID: groupMaintenance, Title: "Cluster maintenance commands"},
		{ID: groupConcurrency, Title: "Concurrency commands"},
		{ID: groupAuth, Title: "Authentication commands"},
		{ID: groupUtility, Title: "Utility commands"},
	}
}

// New returns the part of the etcdctl tree that a command line needs, and the function that reports
// its errors.
func New(env *cli.Env, line []string) (*cobra.Command, func(error) int) {
	t := &tree{App: app.New("etcdctl", cli.Upstream, env)}
	root := &cobra.Command{
		Use: "etcdctl", Short: "Read and write keys, and manage an etcd cluster",
		SuggestFor: []string{"etcdctl"},
	}
	// No SetOut: cobra would move the usage after a bad flag to standard output.
	root.SetErr(env.Err)
	root.SetIn(env.In)
	global := root.PersistentFlags()
	t.Global.Bind(global, t.Dialect)
	t.CompleteValues(root, "write-out", app.UpstreamFormats()...)
	root.AddGroup(groups()...)
	root.CompletionOptions.DisableDefaultCmd = true // it has its own
	app.Grow(root, branches(t), line)
	root.SetHelpCommandGroupID(groupUtility)

	global.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	root.Flags().BoolP("help", "h", false, "help for etcdctl")
	root.Flags().Lookup("help").Hidden = true
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		fmt.Fprintln(cmd.OutOrStdout(), `Use "etcdctl options" for the global flags.`)
	})
	return root, t.report
}

// Additions are the constructors of the native subcommands in etcdctl's groups.
type Additions struct {
	Alarm, Check, Member func(*app.App) *cobra.Command
}

// Native returns etcdctl's commands for the etcdkit tree, which has a snapshot
// group of its own.
func Native(a *app.App, added Additions) []app.Branch {
	return slices.DeleteFunc(branches(&tree{App: a, added: added}), func(b app.Branch) bool { return b.Name == "snapshot" })
}

// branches are the commands, in the order in which upstream adds them:
// suggestions after a misspelt name come in that order.
func branches(t *tree) []app.Branch {
	var all []app.Branch
	for _, c := range []struct {
		name  string
		build func(*tree) *cobra.Command
	}{
		{"get", newGetCmd},
		{"put", newPutCmd},
		{"del", newDelCmd},
		{"txn", newTxnCmd},
		{"compaction", newCompactionCmd},
		{"alarm", newAlarmCmd},
		{"defrag", newDefragCmd},
		{"endpoint", newEndpointCmd},
		{"move-leader", newMoveLeaderCmd},
		{"watch", newWatchCmd},
		{"version", local(newVersionCmd)},
		{"lease", newLeaseCmd},
		{"member", newMemberCmd},
		{"snapshot", newSnapshotCmd},
		{"make-mirror", newMakeMirrorCmd},
		{"lock", newLockCmd},
		{"elect", newElectCmd},
		{"auth", newAuthCmd},
		{"user", newUserCmd},
		{"role", newRoleCmd},
		{"check", newCheckCmd},
		{"completion", local(newCompletionCmd)},
		{"downgrade", newDowngradeCmd},
		{"options", local(newOptionsCmd)},
	} {
		all = append(all, app.Branch{
			Name:  c.name,
			Build: func() *cobra.Command { return c.build(t) },
			// Upstream's completion script holds every command; etcdkit's options shows flags of others.
			Whole: c.name == "completion" || (c.name == "options" && !t.upstream()),
		})
	}
	return all
}

// local declares that a command needs no cluster.
func local(build func(*tree) *cobra.Command) func(*tree) *cobra.Command {
	return func(t *tree) *cobra.Command { return nextstep.Declare(nextstep.Local, build(t)) }
}
