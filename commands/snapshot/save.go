package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// saveFlags are the flags of snapshot save as they are typed.
type saveFlags struct {
	sources.RepoFlags
	snapshot.SaveOptions
	monitoring
	cluster   bool
	limit     flagvalue.Bytes
	partSize  flagvalue.Bytes
	labels    []string
	lockUntil string
	lockFor   time.Duration // lockUntil, if that is a duration
	stale     flagvalue.Duration
	metrics   []string
	quorum    bool // required
	noCreate  bool
	noPrune   bool
	queue     bool
	continues []string

	allowClearText bool

	cmd *cobra.Command
}

const saveHelp = `Saves a snapshot of the cluster to TARGET: a file, a directory ending in /,
s3://BUCKET/PREFIX/, azblob://CONTAINER/PREFIX/, @NAME of a configured
repository, or - for standard output. Without it, the default repository. It
prefers a healthy follower, checks etcd's SHA-256, and replaces a file only by a
snapshot that has its data. The ping reports success only for exit code 0.

Exit codes: 0 saved; 1 not saved, or saved but a file could not be read, or
pruning or locking failed; 2 wrong usage or configuration; 3 saved, but the
cluster has lost data, or TARGET is a snapshot that this one must not replace
(as TARGET.emptied), or a value is destroyed (as TARGET.corrupt); 4 saved, but
without quorum or from a corrupt member (--require-quorum), as TARGET.corrupt
beside a good file, or the store did not answer for the check for lost data;
5 refused: TARGET is not a snapshot, a configured directory has lost its
backups, pruning would be unsafe, or clear text would begin
(--allow-clear-text).`

func newSnapshotSaveCmd(a *app.App) *cobra.Command {
	f := &saveFlags{}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgTarget).
			CommonFlags("encrypt-to node-files keep-within keep-daily compress require-quorum keep-hourly metrics-file").
			FlagGroup("What to save", "cluster node-files include require-quorum no-create skip-unchanged compress label overwrite continues").
			FlagGroup("Which backups to keep", "keep no-prune queue "+retention.RuleNames).
			FlagGroup("Encryption, signatures and locks", "encrypt-to allow-clear-text sign-with sign-password-file trust lock-until legal-hold").
			FlagGroup("Monitoring", "metrics-file ping-url").
			FlagGroup("Speed and time limits", "stage limit-upload hold-stream parallel part-size max-duration stall-timeout"),
		Use:   "save [TARGET]",
		Short: "Save a snapshot to a file, a directory, S3, Azure or a pipe",
		Long:  saveHelp,
		Example: "  etcdkit snapshot save backup.db\n" +
			"  etcdkit snapshot save s3://backups/prod/ --encrypt-to age1... --keep-within 7d\n" +
			"  etcdkit snapshot save - | ssh HOST 'cat > etcd.db'",
		Args: cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error { return runSnapshotSave(ctx, a, f, args) }),
	}
	f.cmd = cmd
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindSigning()
	f.BindEncryption()
	f.BindInclude()
	f.BindKeep()
	f.monitoring.bind(cmd.Flags())
	a.OnBadSettings(cmd, func(err error) error { return f.report(cmd.Context(), a, outcome{}, a.Now(), err) })
	fs := cmd.Flags()
	bindAllowClearText(fs, &f.allowClearText)
	fs.BoolVar(&f.cluster, "cluster", false, "consider all members of the cluster, not only --endpoints")
	fs.BoolVar(&f.quorum, "require-quorum", false, "exit 4 if no intact member has quorum, but save anyway; implied by --ping-url and --metrics-file")
	fs.BoolVar(&f.noCreate, "no-create", false, "fail if the repository has no backups yet, as with a mistyped path or an unmounted disk; =false creates it even if it had backups")
	fs.BoolVar(&f.noPrune, "no-prune", false, "ignore the --keep-* rules, also those of the repository, and delete no backup")
	fs.StringSliceVar(&f.metrics, "metrics-urls", nil, "URLs of the members' metrics pages, matched by host (default /metrics at each client URL)")
	settings.Env(fs, "metrics-urls")
	f.BindCompression("", " (default none)")
	fs.StringArrayVar(&f.labels, "label", nil, "label KEY=VALUE to add to the manifest; may be repeated")
	fs.BoolVar(&f.Keep, "keep", false, "exempt this backup from pruning; --keep-* rules do not count it")
	fs.StringSliceVar(&f.Supersede, "supersede", nil, "ID of an earlier history or backup whose data the cluster lacks on purpose, as age prints it when it reports lost data; all accepts every loss so far")
	fs.BoolVar(&f.queue, "queue", false, "the cluster is only a queue: raise no alert if it is emptied; later saves inherit this until --queue=false")
	flagvalue.BindContinues(fs, &f.continues)
	fs.BoolVar(&f.Overwrite, "overwrite", false, "replace the file TARGET even if it is not an older snapshot of the same cluster")
	fs.BoolVar(&f.SkipUnchanged, "skip-unchanged", false, "store only a small record if the cluster has not changed since the last backup, and no files are included")
	fs.StringVar(&f.Stage, "stage", "", "local directory to write the snapshot to before uploading it")
	fs.Var(&f.limit, "limit-upload", "maximum upload rate per second, such as 20MiB; requires --stage or --hold-stream")
	fs.BoolVar(&f.HoldStream, "hold-stream", false, "allow --limit-upload without --stage; etcd keeps a read transaction open meanwhile")
	fs.Var(&f.partSize, "part-size", "size of each part of an upload (default depends on the database size)")
	fs.IntVar(&f.Parallel, "parallel", store.DefaultParallel, "number of parts to upload in parallel")
	fs.StringVar(&f.lockUntil, "lock-until", "", "protect the backup from deletion until this date or time, or for a duration such as 30d")
	fs.BoolVar(&f.Lock.LegalHold, "legal-hold", false, "protect the backup from deletion until the legal hold is removed")
	fs.DurationVar(&f.StallTimeout, "stall-timeout", snapshot.DefaultStallTimeout, "give up on a member that has sent nothing for this long")
	fs.DurationVar(&f.MaxDuration, "max-duration", snapshot.DefaultMaxDuration, "time limit for the snapshot, which keeps a read transaction open in etcd")
	fs.Var(&f.stale, "stale-after", "age at which leftovers of runs on other machines are removed (default 24h)")
	settings.Filled(fs, "lock-until")
	return cmd
}

// garbagePercent keeps the save of a 670 MB database below 128 MiB. A save makes little
// garbage, so collecting it often costs nothing.
const garbagePercent = 40

func runSnapshotSave(ctx context.Context, a *app.App, f *saveFlags, args []string) (err error) {
	start := a.Now()
	if a.GCPercent != nil {
		a.GCPercent(garbagePercent)
	}
	var done outcome
	defer func() { err = f.report(ctx, a, done, start, err) }()
	target, located, err := f.target(a, args)
	if err != nil {
		return err
	}
	if !f.cluster && len(a.Global.Conn.Endpoints) == 1 { // else the save goes on with another member
		a.WaitLikeUpstream(f.cmd)
	}
	opts, err := f.backupOptions(a, located)
	if err != nil {
		return err
	}
	src, err := f.source(ctx, a, presumedMembers)
	if err != nil {
		return err
	}
	if err := store.CheckPath(target.Path); err != nil && !store.IsRemote(target.Path) {
		return sources.StoreKind(err)
	}
	if err := f.checkTarget(target, located.Keep, opts.SaveOptions); err != nil {
		return cli.Usage(err)
	}
	if err := f.checkEncryptedFile(target, opts.SaveOptions); err != nil {
		return explainClearText(a, err, f.Target)
	}
	done.target, done.lockedUntil, done.compression = target, opts.Lock.Until, opts.Compression
	if target.Kind == sources.Repository {
		done.Outcome, done.unusual, err = f.backUp(ctx, a, src, located, opts)
	} else {
		done.Outcome, err = saveSingle(ctx, a, src, &done.target, opts)
	}
	if errors.Is(err, snapshot.ErrOverwrite) {
		return cli.Guard(err)
	}
	if err != nil {
		return explainClearText(a, sources.StoreKind(err), f.Target)
	}
	err = done.Failure
	if errors.Is(err, snapshot.ErrUnreliable) {
		err = cli.CannotTell(err)
	}
	err = errors.Join(err, printSaved(a, done))
	done.counts = err == nil
	return errors.Join(err, judgeLoss(done.Loss, f.Target))
}

// target returns where to save, with the settings of that place.
func (f *saveFlags) target(a *app.App, args []string) (target sources.Target, located *sources.Repo, err error) {
	f.Target, err = f.OrDefault(a, args)
	if err != nil {
		return target, nil, err
	}
	target = sources.ParseTarget(f.Target)
	if err := a.RefuseFormat("snapshot save -"); err != nil && target.Kind == sources.Pipe {
		return target, nil, err
	}
	if advice := sources.MissingAtSign(a, target.Text); advice != "" {
		if target.Kind != sources.Repository {
			return target, nil, cli.Usage(hint.With(fmt.Errorf("ambiguous target %s: a configured repository has this name", target.Text),
				"write @%s for the repository, or ./%[1]s for a single file", target.Text))
		}
		a.Remind("%s", advice)
	}
	if err := cmp.Or(f.RefuseLocalTarget(target.Text), sources.Refuse(a, target.Text, sources.Targets)); err != nil {
		return target, nil, err
	}
	if target.Kind != sources.Repository {
		located, err = f.Unconfigured(a, target.Text)
		return target, located, err
	}
	if err := f.ConfirmTypedRules(a); err != nil {
		return target, nil, err
	}
	if f.noPrune {
		f.Rules = sources.RulesNever
	}
	located, err = f.Locate(a, target.Text)
	if err == nil {
		target.Path = located.Path
	}
	return target, located, err
}

// backUp stores a backup in a repository. For unusual, see destination.check.
func (f *saveFlags) backUp(ctx context.Context, a *app.App, src snapshot.Source, located *sources.Repo, opts snapshot.BackupOptions) (o snapshot.Outcome, unusual string, err error) {
	repo, d, err := f.openDestination(ctx, a, located, &opts.SaveOptions)
	if err == nil {
		err = f.claim(ctx, a, repo)
	}
	if err != nil {
		return o, "", err
	}
	isForbidden := !opts.Policy.IsZero() && a.ReadOnly()
	if isForbidden {
		opts.Policy = retention.Policy{}
	}
	end := showProgress(a, &opts.SaveOptions)
	o, err = snapshot.Backup(ctx, src, repo, opts)
	end(o.Saved)
	if err != nil {
		return o, "", adviseRoom(ctx, a, err, located, f.hasTypedRules())
	}
	if isFileInBucket(f.Target) && o.NewRepository {
		f.adviseOneRepository(a, located)
	} else {
		unusual = d.check(a, o.Saved)
	}
	if isForbidden && o.Failure == nil {
		a.Warn("the backup was saved, but pruning was skipped, because %s is set", settings.ReadOnlyVariable)
	}
	reportPruning(ctx, a, repo, o.Pruned)
	return o, unusual, nil
}

// saveSingle writes a snapshot to a file or to standard output. It changes target if the snapshot gets another name.
func saveSingle(ctx context.Context, a *app.App, src snapshot.Source, target *sources.Target, opts snapshot.BackupOptions) (o snapshot.Outcome, err error) {
	if target.Kind == sources.Pipe && a.OutTTY {
		return o, cli.Usage(hint.With(errors.New("refusing to write a binary snapshot to a terminal"), "redirect standard output, or name a file"))
	}
	if info, err := os.Stat(target.Path); err == nil && info.IsDir() && target.Kind == sources.File {
		return o, cli.Usage(hint.With(fmt.Errorf("%s is a directory", target.Path), "write %s/ to store backups in that directory, or name a file", target.Path))
	}
	end := showProgress(a, &opts.SaveOptions)
	if target.Kind == sources.Pipe {
		o.Saved, err = snapshot.SaveTo(ctx, src, a.Out, opts.SaveOptions)
	} else {
		o.Saved, err = snapshot.SaveFile(ctx, src, target.Path, opts.SaveOptions)
	}
	end(o.Saved)
	if err != nil {
		return o, err
	}
	target.Path = cmp.Or(o.Path, target.Path)
	switch {
	case errors.Is(o.Doubt, snapshot.ErrUnreliable):
		o.Failure = o.Doubt
	case o.Doubt != nil:
		o.Failure = cli.Verdict(o.Doubt)
	default:
		o.Failure, o.Loss = o.Judge(opts.FailsWithoutQuorum), o.CheckValues()
	}
	return o, nil
}
