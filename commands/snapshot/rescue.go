package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/restorecmd"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/health/thisnode/ondisk"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
	"github.com/etcdkit/etcdkit/snapshot/rescue"
)

const rescueHelp = `Recovers the data of an etcd that does not start, and writes it as a snapshot.
DIR is the damaged data directory or database file. Each further SOURCE is the
directory of another member, a backup, or a repository for its latest backup.
No source is changed. Without --to, the command only reports.

A rescue leads to a new cluster. While the other members have quorum, use member
replace instead. Otherwise, stop etcd first: each start destroys evidence.

The result is complete (the state after the last entry of the newest WAL),
earlier (a true state, but later writes may be lost), or partial (keys may be
missing, outdated or back from deletion). The best possible one is written.

Exit codes: 0 written or reported; 1 failed; 2 wrong usage; 3 nothing can be
recovered; 4 a source is unreadable, or locked by a running etcd; 5 refused: the
result is worse than --accept allows, or the file exists.`

type rescueOptions struct {
	sources.Flags
	to, accept, dataDir string
	walDirs             []string
	newest              bool
}

func newSnapshotRescueCmd(a *app.App) *cobra.Command {
	var o rescueOptions
	o.IgnoreLog = true // a WAL continues a backup, but not a database that was rebuilt from the change log
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Recovers().Takes(app.ArgSource, app.ArgMore).FlagTakes("to", app.ArgFile).CommonFlags("to accept newest wal-dir data-dir"),
		Use:         "rescue DIR [SOURCE...] [--to FILE]", Short: "Recover the data of an etcd that does not start", Long: rescueHelp,
		Example: `  etcdkit snapshot rescue /var/lib/etcd --to rescued.db
  etcdkit snapshot rescue /mnt/m1 /mnt/m2 @main --to rescued.db --accept earlier`,
		Args: app.Named(cobra.MinimumNArgs(1)),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error { return o.run(ctx, a, cmd, args) })
	o.Bind(cmd)
	o.BindTimeout(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.to, "to", "", "write the snapshot to this new file")
	flags.StringVar(&o.accept, "accept", string(rescue.Complete), "worst result that is written: complete, earlier or partial")
	flags.BoolVar(&o.newest, "newest", false, "prefer a partial result with the newest readable writes to an earlier one")
	flags.StringArrayVar(&o.walDirs, "wal-dir", nil, `WAL directory of DIR; repeat the flag for further sources, in their order; "" for the usual place`)
	flags.StringVar(&o.dataDir, "data-dir", "", "data directory in the printed restore commands (default: that of this node's member, or else DIR)")
	a.CompleteValues(cmd, "accept", acceptedResults()...)
	app.Must(cmd.MarkFlagDirname("wal-dir"))
	app.Must(cmd.MarkFlagDirname("data-dir"))
	return app.Formats(cmd, output.Simple, output.JSON, output.YAML)
}

func acceptedResults() []string {
	return []string{string(rescue.Complete), string(rescue.Earlier), string(rescue.Partial)}
}

func (o *rescueOptions) run(ctx context.Context, a *app.App, cmd *cobra.Command, args []string) (err error) {
	if err := o.check(cmd, args); err != nil {
		return err
	}
	a.SaveMemory()
	var all []rescue.Source
	for i, arg := range args {
		source, backup, err := o.open(ctx, a, arg)
		if err != nil {
			return sources.Unreachable(sources.Judged(err))
		}
		if backup != nil {
			defer backup.Close() // only deletes a temporary copy
		}
		if i < len(o.walDirs) {
			source.WALDir = o.walDirs[i]
		}
		all = append(all, source)
	}
	r, err := o.rescue(ctx, a, all)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	v := rescueViewOf(a, r.Report, all[0].Path)
	v.again = slices.Concat([]string{"etcdkit", "snapshot", "rescue"}, args, sources.OwnFlags(cmd))
	switch {
	case r.Result == rescue.Nothing:
		err = cli.Verdict(hint.With(fmt.Errorf("nothing can be recovered from %s", args[0]), "add the directories of other members or a backup as further sources"))
	case o.to == "":
	case !r.Result.IsAtLeast(rescue.Result(o.accept)):
		err = cli.Guard(hint.With(fmt.Errorf("nothing was written, because the result is %s", r.Result), "%s", v.howToWrite(o.to)))
	default:
		if err := r.Keep(o.to); err != nil {
			return err
		}
		v.File = o.to
		into := o.restoreTarget(a.Global.Node(), all[0], r.Members)
		if into.isGuessed {
			v.guessedDir = into.dataDir
		}
		v.Plan, v.script, err = restorecmd.PlanOfFile(ctx, a, o.to, into.dataDir, into.walDir)
	}
	v.isReport = o.to == ""
	return errors.Join(a.Print(output.Result{JSON: v, Simple: v.simple}), err)
}

// check checks the flags before the long work.
func (o *rescueOptions) check(cmd *cobra.Command, args []string) error {
	switch {
	case !slices.Contains(acceptedResults(), o.accept):
		return cli.Usagef("invalid --accept %q: want complete, earlier or partial", o.accept)
	case len(o.walDirs) > len(args):
		return cli.Usagef("got %s of --wal-dir for %s", output.Count(len(o.walDirs), "value"), output.Count(len(args), "source"))
	case o.to == "-", o.to == "" && cmd.Flags().Changed("to"):
		return cli.Usagef("invalid --to %q: want the name of a new file", o.to)
	case o.to == "":
		return nil
	}
	if _, err := os.Lstat(o.to); !errors.Is(err, fs.ErrNotExist) {
		return cli.Guard(hint.With(cmp.Or(err, fmt.Errorf("%s exists", o.to)), "name a new file with --to"))
	}
	folder, err := resolved(filepath.Dir(o.to))
	if err != nil {
		return cli.Usage(fmt.Errorf("--to: %w", err))
	}
	for _, source := range slices.Concat(args, o.walDirs) {
		dir, err := resolved(source)
		inside, relErr := filepath.Rel(dir, folder)
		isWithin := err == nil && relErr == nil && filepath.IsLocal(inside)
		if isWithin && source != "" && (datadir.Is(source) || slices.Contains(o.walDirs, source)) {
			return cli.Usage(hint.With(fmt.Errorf("--to %s is inside %s, which must stay as it is", o.to, source), "name a file in another directory"))
		}
	}
	return nil
}

// resolved returns an absolute path without links.
func resolved(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// open decodes a backup. Other sources are read where they are, with all their damage.
func (o *rescueOptions) open(ctx context.Context, a *app.App, arg string) (_ rescue.Source, backup *dbfile.File, err error) {
	from, err := o.Resolve(ctx, a, arg, sources.Stored)
	if err != nil {
		return rescue.Source{}, nil, err
	}
	if from.IsReadInPlace() || from.Kind == sources.Folder { // with --wal-dir, it can be all that is left of a data directory
		return rescue.Source{Path: from.Path}, nil, nil
	}
	backup, _, err = o.OpenDatabase(ctx, a, from)
	if err != nil {
		return rescue.Source{}, nil, err
	}
	return rescue.Source{Path: backup.Path, File: backup.Handle}, backup, nil
}

func (o *rescueOptions) rescue(ctx context.Context, a *app.App, all []rescue.Source) (*rescue.Rescued, error) {
	opts := rescue.Options{Scratch: o.Scratch, Newest: o.newest, Log: a.Logger(), Lock: func(f *os.File) error { return dbfile.WaitLock(ctx, f, o.Wait) }}
	if o.to != "" {
		opts.Scratch = filepath.Dir(o.to)
	}
	if !a.Global.Quiet {
		meter := progress.To(a.Err, a.Redraws(), a.Now, "rescuing")
		defer meter.Done()
		opts.Step = meter.Show
	}
	r, err := rescue.Run(ctx, all, opts)
	if errors.Is(err, datadir.ErrNotFound) {
		return nil, cli.Verdict(err)
	}
	return r, sources.Judged(err)
}

// restoreTarget is where the printed commands restore to. "" is the default of a restore.
type restoreTarget struct {
	dataDir, walDir string
	isGuessed       bool
}

// restoreTarget returns the directory that etcd uses, because the first source is often a copy. That of this node
// counts only if its member is among the rescued ones: the copy may be from another cluster.
func (o *rescueOptions) restoreTarget(node distro.Node, first rescue.Source, members []mvccdb.Member) restoreTarget {
	walDir := strings.TrimSuffix(strings.TrimRight(first.WALDir, "/"), ondisk.CopySuffix)
	isOfNode := slices.ContainsFunc(members, func(m mvccdb.Member) bool {
		return slices.ContainsFunc(m.PeerURLs, func(url string) bool { return slices.Contains(node.PeerURLs, url) })
	})
	if o.dataDir != "" || (isOfNode && node.DataDir != "") {
		return restoreTarget{dataDir: cmp.Or(o.dataDir, node.DataDir), walDir: walDir}
	}
	parts, notFound := datadir.Find(first.Path)
	member, err := filepath.Abs(parts.Member)
	if notFound != nil || err != nil || filepath.Base(member) != dbfile.MemberDir {
		return restoreTarget{walDir: walDir}
	}
	dir := strings.TrimSuffix(filepath.Dir(member), ondisk.CopySuffix)
	return restoreTarget{dir, walDir, dir != filepath.Clean(node.DataDir)}
}
