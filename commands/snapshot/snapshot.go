package snapshot

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/nextstep"
	"github.com/etcdkit/etcdkit/commands/shared/restorecmd"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/commands/utl"
)

// NewCmd returns the group of commands for backups.
func NewCmd(a *app.App) *cobra.Command {
	cmd := a.Group("snapshot", "Take, manage, verify and restore backups",
		nextstep.Declare(nextstep.Cluster, newSnapshotInitCmd(a)),
		nextstep.Declare(nextstep.Cluster, newSnapshotSaveCmd(a)),
		nextstep.Declare(nextstep.Cluster, newSnapshotArchiveCmd(a)),
		nextstep.Declare(nextstep.Context, newSnapshotListCmd(a)),
		newSnapshotShowCmd(a),
		nextstep.DeclareWithoutSource(nextstep.Backups, newSnapshotVerifyCmd(a)),
		nextstep.Declare(nextstep.Backups, newSnapshotPruneCmd(a)),
		newSnapshotDeleteCmd(a),
		newSnapshotCopyCmd(a),
		nextstep.Declare(nextstep.Context, newSnapshotAgeCmd(a)),
		newSnapshotCheckStoreCmd(a),
		newSnapshotKeygenCmd(a),
		newSnapshotRescueCmd(a),
	)
	cmd.Long = `Takes, manages, verifies and restores backups. Most commands work with a
repository (REPO), which holds the backups of one or more clusters: a directory,
s3://BUCKET/PREFIX/, azblob://CONTAINER/PREFIX/, or @NAME of a repository in the
configuration file. REPO/CLUSTERID/ is one of its clusters. The first save
creates a repository.

` + sources.DefaultRepositoryHelp
	cmd.Example = `  etcdkit snapshot init /var/backups/etcd/ --schedule hourly
  etcdkit snapshot save
  etcdkit snapshot list
  etcdkit snapshot verify --drill
  etcdkit snapshot restore latest --data-dir /var/lib/etcd --dry-run`
	cmd.AddCommand(utl.NativeStatus(a), restorecmd.NewCmd(a))
	app.KeepAbbreviations(cmd, "age", "archive", "check-store", "copy", "delete", "keygen", "list", "prune", "rescue", "show", "verify")
	return cmd
}
