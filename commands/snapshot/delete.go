package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func newSnapshotDeleteCmd(a *app.App) *cobra.Command {
	f := sources.RepoFlags{Deletes: true}
	opts := retention.DeleteOptions{Now: a.Now}
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.ChangesStoredData()).Takes(app.ArgBackupPath, app.ArgBackup, app.ArgMore).OnlyInRepositories(),
		Use:         "delete [REPO] ID...",
		Short:       "Delete backups by their IDs, or all of one cluster",
		Long: `Deletes backups of REPO, after confirmation or with --yes. ID is the ID that
snapshot list shows, or the name of a backup. To delete by age, use prune.
REPO/CLUSTERID/ with --all deletes all backups and the change log of that
cluster, such as one of a rehearsal.

Locked and unreadable backups are never deleted. These backups require --force:
the newest good one and all after it, the newest verified one, those saved with
--keep, the last one before the cluster was emptied, those from which a change
log starts, and those whose manifest is in an archive tier. If any deletion is
refused, nothing is deleted.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 deleted; 1 failed, or a backup does not exist; 2 wrong usage or
configuration; 5 refused: a backup is protected, or not confirmed.`,
		Example: "  etcdkit snapshot delete 820d451d\n  etcdkit snapshot delete s3://backups/prod/ 820d451d 0a1b2c3d --dry-run\n  etcdkit snapshot delete @main/d42a3e1724e2b8c8/ --all --force",
		Args:    cobra.ArbitraryArgs,
		RunE:    a.Run(func(ctx context.Context, args []string) error { return runSnapshotDelete(ctx, a, &f, args, opts) }),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	cmd.Flags().BoolVar(&opts.Whole, "all", false, "delete all backups and the change log of the cluster that REPO/CLUSTERID/ names")
	cmd.Flags().BoolVar(&opts.Force, "force", false, "also delete protected backups, except locked and unreadable ones")
	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "show what would be deleted, without deleting it")
	return cmd
}

func runSnapshotDelete(ctx context.Context, a *app.App, f *sources.RepoFlags, args []string, opts retention.DeleteOptions) error {
	if err := a.RefuseExpectedCluster(); err != nil {
		return err
	}
	missing := cli.Usage(hint.With(errors.New("missing ID of the backup to delete"), "list the IDs:%s", hint.Command(append([]string{"etcdkit", "snapshot", "list"}, args...)...)))
	if len(args) == 0 {
		return missing
	}
	source, err := f.ResolveIn(ctx, a, args[0], sources.Repositories|sources.Backup, &opts.Cluster)
	if err != nil {
		return err
	}
	opts.Names = args[1:]
	if source.Backup != "" {
		opts.Names = append([]string{source.Backup}, opts.Names...)
	}
	switch namesCluster := source.Cluster != "" && len(opts.Names) == 0; {
	case opts.Whole && !namesCluster:
		return cli.Usage(hint.With(errors.New("--all requires REPO/CLUSTERID/, and no ID of a backup"),
			"list the clusters:%s", hint.Command("etcdkit", "snapshot", "list", source.In("").Folder())))
	case !opts.Whole && namesCluster:
		return hint.Append(missing, "to delete all backups of this cluster, add --all")
	case !opts.Whole && len(opts.Names) == 0:
		return cmp.Or(source.ExplainEmpty(ctx, a, nil), missing)
	}
	if slices.Contains(opts.Names, sources.Latest) { // an ID means the same backup for every cluster
		if err := limitDeletion(ctx, a, source.Store, source.Text, &opts.Cluster); err != nil {
			return err
		}
	}
	opts.Runs = repository.Runs{Dir: sources.RunsDir(a)}
	deleted, err := deleteConfirmed(ctx, a, source.Store, opts)
	if errors.Is(err, retention.ErrProtected) {
		return cli.Guard(err)
	}
	if deleted != nil {
		err = errors.Join(a.Print(deletedResult(deleted)), err)
	}
	return sources.StoreKind(repository.AdviseCluster(err, source.Text))
}

// deleteConfirmed does a dry run and asks for confirmation. It then checks again, because the user may be slow. Without a question,
// one check is enough.
func deleteConfirmed(ctx context.Context, a *app.App, repo store.Store, opts retention.DeleteOptions) (*retention.Pruned, error) {
	asks := !opts.DryRun && !a.Global.Yes
	first := opts
	first.DryRun = opts.DryRun || asks
	plan, err := retention.Delete(ctx, repo, first)
	if plan != nil {
		for _, loss := range plan.Notes {
			a.Warn("%s", loss)
		}
	}
	if err != nil || !asks {
		return plan, err
	}
	var described []string
	opts.Names = nil // latest may be another backup after the answer
	for _, b := range plan.Backups() {
		opts.Names, described = append(opts.Names, b.Name), append(described, describeBackup(b)+" of "+b.Origin())
	}
	if opts.Whole {
		described = describeCluster(plan)
	}
	if err := a.Confirm("delete " + strings.Join(described, " and ") + "?"); err != nil {
		return nil, err
	}
	return retention.Delete(ctx, repo, opts)
}

// describeCluster describes the plan to delete a whole cluster.
func describeCluster(plan *retention.Pruned) []string {
	all := plan.Backups()
	last := all[len(all)-1]
	described := []string{fmt.Sprintf("%s of cluster %s, last saved %s", output.Count(len(all), "backup"),
		repository.DescribeCluster(all, last.ClusterID), output.Time(last.CreatedAt))}
	if len(plan.Logs) > 0 {
		described[0] += ","
		described = append(described, "its change log")
	}
	return described
}

func describeBackup(b *repository.Backup) string {
	return fmt.Sprintf("backup %s (%s, revision %s)", repository.ShortID(b.Name), output.Time(b.CreatedAt), revisions(&b.Manifest))
}

func deletedResult(p *retention.Pruned) output.Result {
	result := prunedResult(p)
	result.Simple = func(w io.Writer) {
		for i, row := range prunedRows(p) {
			what := "the change " + row[1] // its row follows those of the backups
			if i < len(p.Decisions) {
				what = describeBackup(p.Decisions[i].Backup)
			}
			output.Lead(w, 2, output.ToneOfChange(row[0]), row[0]+" ", what)
		}
	}
	return result
}
