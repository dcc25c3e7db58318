// Package utl contains etcdutl's commands in two dialects: upstream's, under the
// name etcdutl, and etcdkit's own. It works with files and backups, and does not
// connect to a cluster.
package utl

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

// New returns the etcdutl tree and the function that reports its errors.
func New(env *cli.Env) (*cobra.Command, func(error) int) {
	t := &tree{App: app.New("etcdutl", cli.Upstream, env)}
	root := &cobra.Command{
		Use: "etcdutl", Short: "Work with snapshots and the data directory of a stopped etcd",
		SuggestFor: []string{"etcdutl"},
	}
	// No SetOut: cobra would move the usage after a bad flag to standard output.
	root.SetErr(env.Err)
	root.SetIn(env.In)
	global := root.PersistentFlags()
	t.bindTimeout(global)
	global.StringVarP(&t.Global.WriteOut, "write-out", "w", "simple", "output format: fields, json, protobuf, simple or table")
	t.CompleteValues(root, "write-out", app.UpstreamFormats()...)
	snapshot := &cobra.Command{Use: "snapshot <subcommand>", Short: "Check and restore snapshots"}
	snapshot.AddCommand(newRestoreCmd(t), newStatusCmd(t))
	root.AddCommand(newDefragCmd(t), snapshot, newHashKVCmd(t), newVersionCmd(t), newCompletionCmd(t), newMigrateCmd(t))
	root.SetHelpTemplate(`{{.UsageString}}`)
	return root, t.report
}

// NativeHashKV returns hashkv for the root of the etcdkit tree.
func NativeHashKV(a *app.App) *cobra.Command { return newHashKVCmd(&tree{App: a}) }

// NativeMigrate returns migrate for the root of the etcdkit tree.
func NativeMigrate(a *app.App) *cobra.Command { return newMigrateCmd(&tree{App: a}) }

// NativeStatus returns status for etcdkit's snapshot group.
func NativeStatus(a *app.App) *cobra.Command { return newStatusCmd(&tree{App: a}) }
