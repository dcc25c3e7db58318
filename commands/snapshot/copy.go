package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func newSnapshotCopyCmd(a *app.App) *cobra.Command {
	var from, to sources.RepoFlags
	var opts snapshot.CopyOptions
	var allowClearText bool
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgRepository, app.ArgRepository, app.ArgBackup, app.ArgMore).
			CommonFlags("cluster-id to-s3-endpoint to-s3-profile"),
		Use:   "copy FROM TO [NAME...]",
		Short: "Copy backups to another repository, or one to a plain file",
		Long: `Copies all backups, or only those named, from FROM to TO. Each of the two is a
directory, an s3:// or azblob:// URL, or @NAME; latest names the newest backup. Backups
that TO already has are skipped. Between buckets of one account, the S3 service
copies the data itself; otherwise the data is checked against the manifest on
the way. The --s3-* and --azure-* flags apply to FROM, those with --to- to TO.
So a bucket as TO is at AWS unless it has an endpoint of its own.

Without names, the logs of "snapshot archive" are copied, too, and each run adds
what is new. If TO is @NAME with retention rules, a backup that they would
delete at once is skipped, unless it is newer than all backups in TO.

If FROM is a snapshot file, also one that another tool has packed, it is checked
and imported as a backup. It is compressed, encrypted and signed as TO is
configured, or as --encrypt-to says.

If TO is a new local file NAME.db, one backup is written to it as a plain
snapshot, which etcdutl accepts. The file is not encrypted.

In a repository, unencrypted data must not follow an encrypted backup of its
cluster, and Kubernetes Secrets must not be its first unencrypted data in a
bucket. --allow-clear-text overrides both.

Exit codes: 0 copied, or already in TO; 1 failed; 2 wrong usage or
configuration; 5 clear text would begin in TO, so only encrypted backups of that
cluster were copied, and no log; or TO is a directory that has lost the backups
that this machine has stored there (--force overrides that).`,
		Example: "  etcdkit snapshot copy @main @offsite latest\n  etcdkit snapshot copy @main/latest etcd.db\n  etcdkit snapshot copy /var/backups/etcd/ s3://offsite/etcd/ \\\n      --to-s3-endpoint https://s3.example.com",
		Args:    app.Named(cobra.MinimumNArgs(2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			src, err := from.ResolveIn(ctx, a, args[0], sources.Files|sources.Repositories|sources.Backup, &opts.Cluster)
			if err != nil {
				return err
			}
			target, err := sources.ParseCopyTarget(args[1])
			if err != nil {
				return err
			}
			if target.Kind == sources.File {
				return runExport(ctx, a, &from, src, target, args[2:], opts.Cluster)
			}
			if err := to.RefuseLocalTarget(target.Text); err != nil {
				return err
			}
			if err := from.RefuseLocalTarget(target.Text); err != nil && !store.IsRemote(src.Path) { // the endpoint fits neither
				return err
			}
			opts.RefuseClearText = !allowClearText
			located, err := to.Locate(a, target.Text)
			if err != nil {
				return err
			}
			target.Path = located.Path
			if err := to.RefuseMisplacedEndpoint(a.Env, src.Path, target.Path); err != nil {
				return err
			}
			located.WarnIfTargetIsAWS(a, src, target)
			if !store.IsRemote(target.Path) {
				folder := store.NewFolder(target.Path)
				d := destination{typed: target.Text, place: repository.PlaceOf(folder), isCopy: true}
				if err := d.checkCreation(ctx, a, folder, false); errors.Is(err, cli.ErrGuard) && !a.Global.Force { // the copy reports other errors
					return hint.Replace(err, "check that its disk is mounted; to create the repository again, add --force")
				}
				defer d.recordCopy(ctx, a, folder)
			}
			if src.Kind.Has(sources.Files) {
				return explainClearText(a, adviseRoom(ctx, a, runImport(ctx, a, &from, src, located, args, opts), located, false), target.Text)
			}
			if from.FlagSet.Changed("encrypt-to") || from.FlagSet.Changed("identity") {
				return cli.Usagef("--encrypt-to and --identity require a file as FROM or TO: backups are copied as they are stored")
			}
			dst, err := located.OpenTarget(ctx, a)
			if err != nil {
				return err
			}
			opts.Names, opts.Keep, opts.Now = args[2:], located.Keep, a.Now
			if src.Backup != "" {
				opts.Names = append(opts.Names, src.Backup)
			}
			err = adviseRoom(ctx, a, runSnapshotCopy(ctx, a, src, dst, opts), located, false)
			return sources.StoreKind(repository.AdviseCluster(err, src.Text))
		}),
	}
	from.BindS3(cmd, "")
	from.BindTrust()
	from.BindIdentity()
	from.BindEncryption()
	to.BindS3(cmd, "to-")
	to.UseStoredRules()
	bindAllowClearText(cmd.Flags(), &allowClearText)
	bindCluster(cmd.Flags(), &opts.Cluster, "copy only backups of this cluster; for a file, the cluster that it belongs to")
	return cmd
}

func runSnapshotCopy(ctx context.Context, a *app.App, source *sources.Source, to store.Store, opts snapshot.CopyOptions) error {
	from := source.Store
	copied, err := snapshot.CopyBackups(ctx, from, to, opts)
	if several, ok := errors.AsType[*repository.AmbiguousError](err); ok && several.Succession.Current() != "" {
		opts.Cluster = several.Succession.Current()
		copied, err = snapshot.CopyBackups(ctx, from, to, opts)
	}
	if errors.Is(err, snapshot.ErrClearText) {
		err = cli.Guard(hint.With(err, "backups are copied as they are stored; to get encrypted ones, save to the target with --encrypt-to, or name only encrypted backups\n%s", allowClearTextAdvice))
	}
	if len(copied) == 0 {
		if err := source.ExplainEmpty(ctx, a, err); err != nil {
			return err
		}
		a.Note("no backups in %s", from.URL())
		if countForeign(ctx, a, from) > 0 {
			a.Warn("snapshots of other tools were not copied; to import one, name it as FROM. To see them, run:%s", hint.Command("etcdkit", "snapshot", "list", from.URL()))
		}
	}
	var logs []*changelog.CopiedLog
	var logErr error
	switch {
	case snapshot.EndsCopy(ctx, err), errors.Is(err, snapshot.ErrClearText):
	case len(opts.Names) == 0:
		logs, logErr = snapshot.CopyLogs(ctx, from, to, opts.Cluster, a.Now())
	default:
		if found, _ := snapshot.HasLog(ctx, from, opts.Cluster); found {
			a.Warn("the change log was not copied: omit the names of backups to copy it, too")
		}
	}
	return errors.Join(a.Print(copiedResult(copied, logs)), err, logErr)
}

func copiedResult(copied []snapshot.CopiedBackup, logs []*changelog.CopiedLog) output.Result {
	rows := func() [][]string {
		var rows [][]string
		for _, c := range copied {
			how := "already exists"
			switch {
			case c.Incomplete:
				how = "not copied, incomplete backup: " + c.Problem
			case c.Problem != "":
				how = "not copied: " + c.Problem
			case c.NotKept:
				how = "skipped, because the rules of the target do not keep it"
			case c.ServerSide:
				how = "copied by the S3 service"
			case c.Copied:
				how = "copied"
			}
			rows = append(rows, []string{c.Name, how, output.Bytes(c.Bytes)})
		}
		for _, l := range logs {
			if l.Revision == 0 { // an error follows, or the log has no segment yet
				continue
			}
			how := "copied " + output.Count(l.Segments, "segment")
			if l.Segments == 0 {
				how = "already exists"
			}
			rows = append(rows, []string{"log of cluster " + l.ClusterID, fmt.Sprintf("%s, up to revision %d", how, l.Revision), output.Bytes(l.Bytes)})
		}
		return rows
	}
	return output.Result{
		JSON: struct {
			Backups []snapshot.CopiedBackup `json:"backups"`
			Logs    []*changelog.CopiedLog  `json:"logs"`
		}{copied, append([]*changelog.CopiedLog{}, logs...)},
		Routine: !slices.ContainsFunc(copied, func(c snapshot.CopiedBackup) bool { return c.Problem != "" }),
		Simple: func(w io.Writer) {
			for _, row := range rows() {
				output.Text(w, 2, fmt.Sprintf("%s: %s, %s", row[0], row[1], row[2]))
			}
		},
		Table: func() ([]string, [][]string) { return []string{"name", "result", "stored"}, rows() },
	}
}
