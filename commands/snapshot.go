package commands

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/app"
	"github.com/etcdkit/etcdkit/commands/utl"
)

// newSnapshotCmd returns the group of commands for backups.
func newSnapshotCmd(a *app.App) *cobra.Command {
	cmd := a.Group("snapshot", "Take, manage, verify and restore backups",
		newSnapshotSaveCmd(a),
		newSnapshotArchiveCmd(a),
		newSnapshotListCmd(a),
		newSnapshotShowCmd(a),
		newSnapshotVerifyCmd(a),
		newSnapshotPruneCmd(a),
		newSnapshotCopyCmd(a),
		newSnapshotAgeCmd(a),
		newSnapshotCheckStoreCmd(a),
	)
	cmd.Long = `Takes, manages, verifies and restores backups. Most commands work with a
repository (REPO), which holds the backups of one or more clusters: a folder,
s3://BUCKET/PREFIX/, or @NAME of a repository in the configuration file.
REPO/CLUSTERID/ is one of its clusters.`
	cmd.AddCommand(utl.NativeSnapshot(a, &restoreSources{a: a})...)
	app.KeepAbbreviations(cmd, "age", "archive", "check-store", "copy", "list", "prune", "show", "verify")
	return cmd
}
