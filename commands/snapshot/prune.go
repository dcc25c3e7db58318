package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

func newSnapshotPruneCmd(a *app.App) *cobra.Command {
	f := sources.RepoFlags{Deletes: true}
	opts := retention.PruneOptions{Now: a.Now}
	var stale flagvalue.Duration
	var ignoresStored bool
	cmd := &cobra.Command{
		Annotations: app.Unabbreviated(app.ChangesStoredData()).Takes(app.ArgRepository).
			CommonFlags("dry-run keep-within keep-daily keep-weekly keep-last").
			FlagGroup("Which backups to keep", retention.RuleNames+" ignore-stored-rules").
			FlagGroup("Which backups to check", "cluster-id lineage trust").
			FlagGroup("Signed logs", "sign-with sign-password-file"),
		Use:   "prune [REPO]",
		Short: "Delete the backups that no --keep-* rule keeps",
		Long: `Deletes the backups of REPO that no --keep-* rule keeps, and shows the reason
for each backup. The rules count only good backups, and the newest good backup
is always kept. So are locked and unreadable ones, the newest files of each
node, the last backup before the oldest keys vanished, and an earlier history,
from before the cluster was rolled back or reinstalled. The change log is pruned
up to the oldest kept backup, or to the age that --keep-log sets. Of several
clusters in REPO, all are pruned, unless --cluster-id, ETCDKIT_CLUSTER_ID, the
context or the endpoints select one. If a cluster continues another one, the
restored backup and all after it stay for 30 days; then the rules count the
backups of both together.

Ages are measured by the clock of the directory's filesystem or of the bucket. If
that clock differs from the local clock by more than 5 minutes, or if the newest
backup is much older than the usual interval, prune deletes only with --force.

Rules on the command line add to the stored ones, also if REPO is a path or a
URL. They replace the same rule, and 0 removes it.

` + sources.DefaultRepositoryHelp + ` Rules on the command line
delete from the default repository only after confirmation, or with --yes.

Exit codes: 0 pruned; 1 failed, or a backup could not be read; 2 wrong usage or
configuration; 5 refused: a clock may be wrong, the backups may belong to
another cluster, a whole change log would be deleted, or not confirmed.`,
		Example: "  etcdkit snapshot prune @main --dry-run\n" +
			"  etcdkit snapshot prune s3://backups/prod/ --keep-within 2d --keep-daily 14 \\\n      --keep-weekly 8 --dry-run",
		Args: cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			opts.StaleAfter = time.Duration(stale)
			return runSnapshotPrune(ctx, a, &f, args, opts, ignoresStored)
		}),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindSigning()
	f.BindKeep()
	fs := cmd.Flags()
	fs.BoolVar(&opts.Force, "force", false, "delete even if a clock may be wrong; with --lineage, also delete a log that has no backup")
	fs.BoolVar(&ignoresStored, "ignore-stored-rules", false, "apply only the rules on the command line, and not those that are stored with the repository")
	fs.BoolVar(&opts.DryRun, "dry-run", false, "show what would be deleted, and why, without deleting it")
	bindCluster(fs, &opts.Cluster, "prune only backups of this cluster")
	fs.StringVar(&opts.Lineage, "lineage", "", "ID of an earlier history to prune instead of the current one, as a dry run prints it")
	fs.Var(&stale, "stale-after", "age at which leftovers of runs on other machines are removed (default 24h)")
	return cmd
}

func runSnapshotPrune(ctx context.Context, a *app.App, f *sources.RepoFlags, args []string, opts retention.PruneOptions, ignoresStored bool) error {
	if err := a.RefuseExpectedCluster(); err != nil {
		return err
	}
	if ignoresStored {
		f.Rules = sources.RulesNever
	} else if opts.Lineage != "" {
		f.Rules = sources.RulesByName
	}
	target, err := f.OrDefault(a, args)
	if err != nil {
		return err
	}
	source, err := f.ResolveIn(ctx, a, target, sources.Repositories, &opts.Cluster)
	if err != nil {
		return err
	}
	opts.Policy, opts.IsConfigured = source.Repo.Keep, source.Repo.Name != ""
	if err := opts.Validate(); err != nil {
		return cli.Usage(hint.With(err, "add rules, for example --keep-within 2d --keep-daily 30; to delete one backup, use snapshot delete"))
	}
	repo := source.Store
	if err := limitToPinned(ctx, a, repo, &opts.Cluster); err != nil {
		return err
	}
	opts.Continued = opts.Cluster == "" // an ID selects exactly its cluster
	if err := limitPruning(ctx, a, repo, target, &opts.Cluster); err != nil {
		return err
	}
	if !opts.DryRun {
		if err := f.ConfirmTypedRules(a); err != nil {
			return err
		}
	}
	opts.Runs = repository.Runs{Dir: sources.RunsDir(a)}
	pruned, err := retention.Prune(ctx, repo, opts)
	if err == nil && len(pruned.Decisions) == 0 {
		a.Note("no backups in %s", target)
		if n := countForeign(ctx, a, repo); n > 0 {
			a.Warn("kept %s of other tools: prune deletes only the backups that etcdkit has saved to a repository. To see them, run:%s",
				output.Count(n, "snapshot"), hint.Command("etcdkit", "snapshot", "list", target))
		}
	}
	if pruned != nil {
		reportPruning(ctx, a, repo, pruned)
		err = errors.Join(a.Print(prunedResult(pruned)), err)
	}
	if err == nil {
		err = unreadBackups(pruned.Backups())
	}
	if errors.Is(err, repository.ErrUnsureTime) || errors.Is(err, retention.ErrWholeLog) || errors.Is(err, retention.ErrLoss) {
		return cli.Guard(err)
	}
	return sources.StoreKind(err)
}

// prunedRows returns a row for each backup, followed by rows for logs and leftovers.
func prunedRows(p *retention.Pruned) [][]string {
	action := func(deleted, kept bool) string {
		switch {
		case kept:
			return "not deleted"
		case p.DryRun:
			return "would delete"
		case deleted:
			return "deleted"
		}
		return "not deleted"
	}
	var rows [][]string
	for _, d := range p.Decisions {
		what := "keep"
		if !d.Keep {
			what = action(d.Deleted, false)
		}
		rows = append(rows, []string{what, d.Backup.Name, output.Bytes(d.Backup.StoredBytes), strings.Join(d.Reasons, ", ")})
	}
	for _, l := range p.Logs {
		if l.Objects > 0 {
			rows = append(rows, []string{
				action(l.Deleted, false), "log of " + l.ClusterID, output.Bytes(l.Bytes),
				fmt.Sprintf("%s up to revision %d, which no kept backup needs", output.Count(l.Objects, "object"), l.UpTo),
			})
		}
		if l.Locked > 0 {
			rows = append(rows, []string{"keep", "log of " + l.ClusterID, "", fmt.Sprintf("%s locked", output.Count(l.Locked, "object"))})
		}
	}
	for _, l := range p.Leftovers {
		rows = append(rows, []string{action(l.Removed, l.Kept), l.Key, "", l.Reason})
	}
	return rows
}

func prunedResult(p *retention.Pruned) output.Result {
	return output.Result{
		JSON:    p,
		Routine: !p.DryRun,
		Simple: func(w io.Writer) {
			rows := prunedRows(p)
			if n := len(p.Decisions); n > 0 && output.IsScreen(w) {
				writeDecisions(w, p, rows[:n])
				rows = rows[n:]
			}
			for _, row := range rows {
				output.Lead(w, 13, output.ToneOfChange(row[0]), fmt.Sprintf("%-12s ", row[0]), row[1]+": "+row[3])
			}
			if output.IsScreen(w) {
				output.Text(w, 2, prunedTotal(p))
			}
		},
		Table: func() ([]string, [][]string) { return []string{"action", "name", "stored", "reason"}, prunedRows(p) },
	}
}

// writeDecisions shows the rows of the backups with the IDs and times that snapshot list shows.
func writeDecisions(w io.Writer, p *retention.Pruned, rows [][]string) {
	all := p.Backups()
	clusters := repository.Clusters(all)
	for _, cluster := range clusters {
		var own [][]string
		for i, d := range p.Decisions {
			if d.Backup.ClusterID == cluster {
				own = append(own, []string{rows[i][0], repository.ShortID(d.Backup.Name), output.Time(d.Backup.CreatedAt), rows[i][3]})
			}
		}
		if len(clusters) > 1 {
			output.Text(w, 2, "cluster "+repository.DescribeCluster(all, cluster))
		}
		output.Columns(w, []string{"action", "id", "created", "reason"}, own)
		if len(clusters) > 1 {
			fmt.Fprintln(w)
		}
	}
}

func prunedTotal(p *retention.Pruned) string {
	all := output.Count(len(p.Decisions), "backup")
	if p.DryRun {
		return fmt.Sprintf("Would delete %d of %s; this was a dry run", countDecisions(p, func(d *retention.Decision) bool { return !d.Keep }), all)
	}
	var total strings.Builder
	fmt.Fprintf(&total, "Pruned %d of %s", countDecisions(p, func(d *retention.Decision) bool { return d.Deleted }), all)
	for _, l := range p.Logs {
		if l.Deleted && l.Objects > 0 {
			fmt.Fprintf(&total, ", and the change log up to revision %d", l.UpTo)
		}
	}
	return total.String()
}

func countDecisions(p *retention.Pruned, matches func(*retention.Decision) bool) (n int) {
	for _, d := range p.Decisions {
		if matches(d) {
			n++
		}
	}
	return n
}

// reportPruning prints the warnings of a prune, and says if deleting frees no space. p may be nil.
func reportPruning(ctx context.Context, a *app.App, repo store.Store, p *retention.Pruned) {
	if p == nil {
		return
	}
	for _, note := range p.Notes {
		a.Warn("%s", note)
	}
	if len(p.Logs) == 0 && !slices.ContainsFunc(p.Decisions, func(d *retention.Decision) bool { return !d.Keep }) {
		return
	}
	if advice := store.VersionAdvice(ctx, repo); advice != "" {
		a.Note("%s", advice)
	}
}
