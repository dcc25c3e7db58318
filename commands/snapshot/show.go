package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

func newSnapshotShowCmd(a *app.App) *cobra.Command {
	var f sources.RepoFlags
	var cluster string
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgBackupPath, app.ArgBackup),
		Use:         "show [REPO] [NAME]",
		Short:       "Show the manifest and the newest verification of a backup",
		Long: `Shows the manifest of a backup of REPO and its newest verification. NAME is the
name of the backup, or latest (the default). With --identity, it also lists the
files that were saved with the backup.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 shown; 1 the backup does not exist, or REPO could not be read; 2
wrong usage or configuration.`,
		Example: "  etcdkit snapshot show s3://backups/prod/\n  etcdkit snapshot show @main 20260102T030405Z-8e9e05c52164694d-0a1b2c3d -o json",
		Args:    app.Named(cobra.MaximumNArgs(2)),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return runSnapshotShow(ctx, a, &f, cluster, args) }),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindIdentity()
	bindCluster(cmd.Flags(), &cluster, "consider only backups of this cluster")
	return cmd
}

func runSnapshotShow(ctx context.Context, a *app.App, f *sources.RepoFlags, cluster string, args []string) error {
	text, err := f.OrDefault(a, args)
	if err != nil {
		return err
	}
	source, err := f.ResolveIn(ctx, a, text, sources.Repositories|sources.Backup, &cluster)
	if err != nil {
		return err
	}
	name := source.Backup
	if len(args) == 2 {
		name = args[1]
	}
	return f.WithOneCluster(ctx, a, source.Text, &cluster, func() error {
		b, all, err := repository.Choose(ctx, source.Store, repository.Choice{Cluster: cluster, Name: cmp.Or(name, sources.Latest)})
		if err != nil {
			return sources.StoreKind(source.ExplainEmpty(ctx, a, err))
		}
		noteHistories(a, all, b)
		if destroyed := b.Destroyed(); destroyed != nil {
			a.Warn("%v", destroyed)
		}
		paths, err := includedPaths(ctx, a, source, b)
		if err != nil && a.Global.Typed("identity") {
			return sources.StoreKind(err)
		}
		if err != nil { // a configured key need not be on this machine
			a.Note("the files are not listed: %v", err)
		}
		return a.Print(showResult(b, paths...))
	})
}

// includedPaths returns the paths of the files of a backup.
func includedPaths(ctx context.Context, a *app.App, source *sources.Source, b *repository.Backup) (paths []string, _ error) {
	if b.Files == nil {
		return nil, nil
	}
	identities, err := source.Repo.ReadIdentities(a)
	if err != nil {
		return nil, err
	}
	if len(identities) == 0 {
		return nil, errors.New("their names are encrypted; add --identity FILE")
	}
	files, err := b.ReadFiles(ctx, source.Store, identities)
	for _, file := range files {
		if !file.Mode.IsDir() {
			paths = append(paths, "/"+file.Name)
		}
	}
	return paths, err
}

// noteHistories prints a note if latest had several histories to choose from.
func noteHistories(a *app.App, all []*repository.Backup, latest *repository.Backup) {
	if note := repository.HistoryNote(all, latest); note != "" {
		a.Note("%s", note)
	}
}

func showResult(b *repository.Backup, paths ...string) output.Result {
	shown := listed(b)
	shown.Paths = paths
	table := func() ([]string, [][]string) {
		header, rows := manifestTable(&b.Manifest)
		rows = append(rows, []string{"state", backupState(b)}, []string{"verified", verified(b)})
		for _, path := range paths {
			rows = append(rows, []string{"file", output.Printable(path)})
		}
		return header, rows
	}
	return output.Result{JSON: shown, Table: table, Simple: func(w io.Writer) {
		_, rows := table()
		for _, row := range rows {
			output.Lead(w, 4, output.Neutral, "", fmt.Sprintf("%-16s %s", row[0]+":", row[1])) // a checksum fits 80 columns
		}
	}}
}
