package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/peers"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	toolversion "github.com/etcdkit/etcdkit/internal/version"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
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

	repo        store.Store     // set if the target is a repository
	destination destination     // the same
	ownFlags    func() []string // the typed ones, for a hint

	isFirst bool // snapshot init saves: a loss is only a warning
	saved   *snapshot.Saved
}

const saveHelp = `Saves a snapshot of the cluster to TARGET: a file, a directory ending in /,
s3://BUCKET/PREFIX/, azblob://CONTAINER/PREFIX/, @NAME of a configured
repository, or - for standard output. Without it, the default repository. It
prefers a healthy follower, checks etcd's SHA-256, and replaces a file only by a
newer snapshot of its cluster. The ping reports success only for exit code 0.

Exit codes: 0 saved; 1 not saved, or saved but a file could not be read, or
pruning or locking failed; 2 wrong usage or configuration; 3 saved, but the
repository shows that the cluster has lost data; 4 saved, but without quorum or
from a corrupt member (--require-quorum); 5 refused: TARGET is a file that must
not be replaced, a configured directory has lost its backups, pruning would be
unsafe, or clear text would begin (--allow-clear-text).`

func newSnapshotSaveCmd(a *app.App, f *saveFlags) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgTarget).
			CommonFlags("compress encrypt-to node-files keep-last keep-daily require-quorum keep-hourly metrics-file").
			FlagGroup("What to save", "cluster node-files include require-quorum no-create skip-unchanged compress label overwrite continues").
			FlagGroup("Which backups to keep", "keep no-prune queue "+sources.KeepFlagNames).
			FlagGroup("Encryption, signatures and locks", "encrypt-to allow-clear-text sign-with sign-password-file trust lock-until legal-hold").
			FlagGroup("Monitoring", "metrics-file ping-url").
			FlagGroup("Speed and time limits", "stage limit-upload hold-stream parallel part-size max-duration stall-timeout"),
		Use:   "save [TARGET]",
		Short: "Save a snapshot to a file, a directory, S3, Azure or a pipe",
		Long:  saveHelp,
		Example: "  etcdkit snapshot save backup.db\n" +
			"  etcdkit snapshot save s3://backups/prod/ --encrypt-to age1... --keep-last 48\n" +
			"  etcdkit snapshot save - | ssh HOST 'cat > etcd.db'",
		Args: cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error { return runSnapshotSave(ctx, a, f, args) }),
	}
	f.ownFlags = func() []string { return sources.OwnFlags(cmd) }
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindSigning()
	f.BindEncryption()
	f.BindInclude()
	f.Retention.Bind(cmd.Flags())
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
	fs.StringVar(&f.Compression, "compress", "", "compression: none, zstd, or zstd:1 to zstd:22 (default none)")
	fs.StringArrayVar(&f.labels, "label", nil, "label KEY=VALUE to add to the manifest; may be repeated")
	fs.BoolVar(&f.Keep, "keep", false, "exempt this backup from pruning; --keep-* rules do not count it")
	fs.StringSliceVar(&f.Supersede, "supersede", nil, "ID of an earlier history or backup whose data the cluster lacks on purpose, as age prints it when it reports lost data")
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
	settings.SavesCluster(fs.Lookup("cluster"))
	return cmd
}

// garbagePercent keeps the save of a 670 MB database below 128 MiB. A save makes little
// garbage, so collecting it often costs nothing.
const garbagePercent = 40

func runSnapshotSave(ctx context.Context, a *app.App, f *saveFlags, args []string) (err error) {
	start := a.Now()
	if f.FlagSet.Changed("queue") {
		f.Queue = &f.queue
	}
	if a.GCPercent != nil {
		a.GCPercent(garbagePercent)
	}
	var done outcome
	defer func() { err = f.report(ctx, a, done, start, err) }()
	target, err := f.target(a, args)
	if err != nil {
		return err
	}
	opts, err := f.options(a)
	if err != nil {
		return err
	}
	if err := f.checkAgeName(a, opts); err != nil {
		return err
	}
	src, err := f.source(ctx, a)
	if err != nil {
		return err
	}
	meter := progress.To(a.Err, a.Live, a.Now, "saving")
	if !a.Global.Quiet {
		opts.Progress = meter.Update
	}
	done.saved, err = f.save(ctx, a, src, target, opts)
	meter.Done()
	reportProblems(a, done.saved)
	if errors.Is(err, snapshot.ErrOverwrite) {
		return cli.Guard(err)
	}
	if err != nil {
		return explainClearText(a, sources.StoreKind(err), f.Target)
	}
	done.target, done.lockedUntil, f.saved = target, opts.Lock.Until, done.saved
	if isFileInBucket(f.Target) && done.saved.NewRepository {
		f.adviseOneRepository(a, target.Path)
	} else if target.Kind == sources.Repository {
		done.unusual = f.destination.check(a, done.saved)
	}
	if err := f.judge(done.saved); err != nil { // such a backup must not replace better ones
		return errors.Join(err, f.printSaved(a, done))
	}
	policy := f.Retention.Rules()
	prunes := target.Kind == sources.Repository && !f.noPrune && !policy.IsZero() && done.saved.Manifest.Lineage != ""
	if prunes && a.ReadOnly() {
		a.Warn("the backup was saved, but pruning was skipped, because %s is set", settings.ReadOnlyVariable)
	} else if prunes {
		done.pruned, err = f.prune(ctx, a, target.Path, policy, done.saved)
		if done.pruned != nil {
			for _, note := range done.pruned.Notes {
				a.Warn("%s", note)
			}
		} else if errors.Is(err, store.ErrDenied) {
			err = hint.Append(err, "if these credentials may only write, remove the --keep-* rules from this job, and run snapshot prune with other credentials")
		}
		if err != nil {
			err = fmt.Errorf("backup %s was saved, but pruning failed: %w", done.saved.Manifest.Name, err)
		}
	}
	err = errors.Join(err, f.printSaved(a, done))
	done.counts = err == nil
	return errors.Join(err, f.checkLoss(ctx, a, done.saved))
}

// judge returns an error if a stored backup is not what the flags ask for.
func (f *saveFlags) judge(saved *snapshot.Saved) error {
	if (f.quorum || f.isMonitored()) && !saved.Manifest.Quorum { // snapshot age does not count this backup either
		flaw := "it may lack recent writes, because its member has no quorum"
		if saved.Manifest.Corrupt {
			flaw = "it may have wrong data, because its member has the alarm CORRUPT"
		}
		return cli.CannotTell(hint.With(errors.New("the backup was saved, but "+flaw), "find out why:\n  etcdkit health"))
	}
	return omittedError(saved)
}

// omittedError names the first files that are missing in a backup. It returns nil if none is missing.
func omittedError(saved *snapshot.Saved) error {
	const shown = 5
	if len(saved.Omitted) == 0 {
		return nil
	}
	causes := slices.Clone(saved.Omitted[:min(len(saved.Omitted), shown)])
	if more := len(saved.Omitted) - shown; more > 0 {
		causes = append(causes, fmt.Errorf("and %d more", more))
	}
	return hint.Replace(fmt.Errorf("the snapshot of backup %s was saved, but files are missing: %w", repository.ShortID(saved.Manifest.Name), errors.Join(causes...)),
		"make the files readable, or correct --include and --node-files; until then, saves do not prune")
}

// checkLoss returns a verdict for as long as snapshot age fails for lost data. The backup is stored, so any other error is a warning.
func (f *saveFlags) checkLoss(ctx context.Context, a *app.App, saved *snapshot.Saved) error {
	if !saved.IsCompared() || ctx.Err() != nil {
		return nil
	}
	err := repository.CheckLoss(ctx, f.repo, saved.Manifest.ClusterID, a.Now())
	if !errors.Is(err, repository.ErrLoss) {
		if err != nil && !errors.Is(err, store.ErrDenied) { // the credentials may only permit writing
			a.Warn("cannot check whether the cluster has lost data: %v", err)
		}
		return nil
	}
	err = judgeLoss(fmt.Errorf("the backup was saved, but %w", err), f.Target)
	if f.isFirst {
		a.Warn("%v\n%s", err, hint.Of(err))
		return nil
	}
	return err
}

// target returns where to save. A configured repository is resolved.
func (f *saveFlags) target(a *app.App, args []string) (target sources.Target, err error) {
	f.Target, err = f.OrDefault(a, args)
	if err != nil {
		return target, err
	}
	target = sources.ParseTarget(f.Target)
	if err := a.RefuseFormat("snapshot save -"); err != nil && target.Kind == sources.Pipe {
		return target, err
	}
	if advice := sources.MissingAtSign(a, target.Text); advice != "" {
		if target.Kind != sources.Repository {
			return target, cli.Usage(hint.With(fmt.Errorf("ambiguous target %s: a configured repository has this name", target.Text),
				"write @%s for the repository, or ./%[1]s for a single file", target.Text))
		}
		a.Remind("%s", advice)
	}
	if err := cmp.Or(f.RefuseLocalTarget(target.Text), sources.Refuse(a, target.Text, sources.Targets)); err != nil {
		return target, err
	}
	if target.Kind != sources.Repository {
		return target, nil
	}
	if err := f.ConfirmTypedRules(a); err != nil {
		return target, err
	}
	target.Path, err = f.Locate(a, target.Text)
	return target, err
}

// printSaved prints the result of a save, unless the snapshot itself went to standard output.
func (f *saveFlags) printSaved(a *app.App, done outcome) error {
	if done.target.Kind == sources.Pipe {
		return nil
	}
	err := a.Print(savedResult(done))
	if done.target.Kind == sources.File && filepath.Ext(done.target.Path) == "" {
		a.Note("%s is a single file, which the next save replaces; for a repository of many backups, name a directory that ends with a slash", done.target.Path)
	}
	if done.target.Kind == sources.File && f.hasMisleadingName(done.target.Path) {
		a.Remind("%s is not in the format that its name suggests; to compress a snapshot, use --compress zstd and a name that ends in .zst", done.target.Path)
	}
	return err
}

// hasMisleadingName reports whether the extension of a file promises a compression that the save has not applied.
func (f *saveFlags) hasMisleadingName(path string) bool {
	switch strings.ToLower(filepath.Ext(strings.TrimSuffix(path, codec.AgeSuffix))) {
	case ".gz", ".tgz", ".bz2", ".xz", ".lz4", ".zip":
		return true
	case ".zst", ".zstd":
		return !strings.HasPrefix(f.Compression, "zstd")
	}
	return false
}

// options converts the flags to options.
func (f *saveFlags) options(a *app.App) (snapshot.SaveOptions, error) {
	opts := f.SaveOptions
	var err error
	opts.Recipients, err = f.ReadRecipients(a)
	if err != nil {
		return opts, err
	}
	opts.Include, err = f.Included(a)
	if err != nil {
		return opts, err
	}
	if err := opts.Include.Check(opts.Codec); err != nil {
		return opts, cli.Usage(err)
	}
	if _, err := codec.ParseCompression(opts.Compression); err != nil {
		return opts, cli.Usage(fmt.Errorf("--compress: %w", err))
	}
	opts.Lock.Until, f.lockFor, err = parseUntil(f.lockUntil, a.Now())
	if err != nil {
		return opts, cli.Usage(err)
	}
	if kept, _ := duration.ParseRetention(f.lockUntil); kept.Months > 0 { // a lock cannot be shortened, so the shorter meaning applies
		a.Warn("--lock-until %s: m was read as minutes, so the lock ends at %s; write %dd for months, or %dmin for minutes",
			f.lockUntil, output.Time(opts.Lock.Until), kept.Length/duration.Day, kept.Months)
	}
	for _, label := range f.labels {
		key, value, ok := strings.Cut(label, "=")
		if !ok || key == "" {
			return opts, cli.Usagef("invalid --label %q: want KEY=VALUE", label)
		}
		if opts.Labels == nil {
			opts.Labels = map[string]string{}
		}
		opts.Labels[key] = value
	}
	if policy := f.Retention.Rules(); !policy.IsZero() {
		if err := policy.Validate(); err != nil {
			return opts, cli.Usage(err)
		}
	}
	opts.Signing, err = f.ReadSigning(a)
	if err != nil {
		return opts, err
	}
	opts.LimitUpload, opts.PartSize = int64(f.limit), int64(f.partSize)
	opts.StaleAfter, opts.Runs = time.Duration(f.stale), repository.Runs{Dir: sources.RunsDir(a)}
	opts.Context = a.Global.ConnectedContext()
	opts.Host, _ = os.Hostname()
	opts.Now, opts.ToolVersion = a.Now, toolversion.String()
	return opts, nil
}

// source returns the cluster that the flags select.
func (f *saveFlags) source(ctx context.Context, a *app.App) (snapshot.Source, error) {
	conn, err := a.Connection()
	if err != nil {
		return snapshot.Source{}, err
	}
	if err := a.OneCluster(ctx, conn); err != nil {
		return snapshot.Source{}, err
	}
	a.NoteOtherEtcds("snapshot", "save", "REPO")
	doors, endpoints, err := a.Doors(ctx, f.metrics)
	if err != nil {
		return snapshot.Source{}, err
	}
	src := snapshot.Source{
		Endpoints: endpoints,
		Dial: func(ctx context.Context, endpoint string) (snapshot.Client, error) {
			return a.Dial(ctx, conn.At(endpoint))
		},
		Explain: doors.Explain,
		Defragmenting: func(ctx context.Context, endpoint string) (bool, error) {
			page, err := doors.Scrape(ctx, endpoint)
			return page.Defragmenting(), err
		},
	}
	if !f.cluster {
		return src, nil
	}
	members, err := a.ListMembers(ctx, conn)
	if err != nil && !doors.Final(err) {
		if others := peers.Endpoints(ctx, a); len(others) > 0 {
			a.Warn("the etcd of this node does not answer; asking the other members")
			conn, endpoints = conn.At(others...), others
			members, err = a.ListMembers(ctx, conn)
		}
	}
	if err != nil {
		return src, fmt.Errorf("list members: %w", err)
	}
	src.Endpoints = nil
	reached := false
	for _, v := range a.Visits(ctx, conn, members) {
		src.Endpoints, reached = append(src.Endpoints, v.Endpoint), reached || v.Seen || slices.Contains(endpoints, v.Endpoint)
	}
	if !reached { // a load balancer serves a snapshot, whoever answers there
		src.Endpoints = append(src.Endpoints, endpoints...)
	}
	return src, nil
}

// save writes the snapshot to target.
func (f *saveFlags) save(ctx context.Context, a *app.App, src snapshot.Source, target sources.Target, opts snapshot.SaveOptions) (*snapshot.Saved, error) {
	if err := store.CheckPath(target.Path); err != nil && !store.IsRemote(target.Path) {
		return nil, err
	}
	if err := f.checkTarget(target, opts); err != nil {
		return nil, cli.Usage(err)
	}
	switch {
	case target.Kind == sources.Pipe && a.OutTTY:
		return nil, cli.Usage(hint.With(errors.New("refusing to write a binary snapshot to a terminal"), "redirect standard output, or name a file"))
	case target.Kind == sources.Pipe:
		return snapshot.SaveTo(ctx, src, a.Out, opts)
	case target.Kind == sources.Repository:
		repo, err := f.openDestination(ctx, a, target.Path, &opts)
		if err != nil {
			return nil, err
		}
		if err := f.claim(ctx, a, repo); err != nil {
			return nil, err
		}
		f.repo = repo
		saved, err := snapshot.Save(ctx, src, repo, opts)
		if err == nil {
			repository.RefreshIndex(ctx, repo, saved.Manifest.ClusterID)
		}
		return saved, err
	}
	if info, err := os.Stat(target.Path); err == nil && info.IsDir() {
		return nil, cli.Usage(hint.With(fmt.Errorf("%s is a directory", target.Path), "write %s/ to store backups in that directory, or name a file", target.Path))
	}
	return snapshot.SaveFile(ctx, src, target.Path, opts)
}

// checkTarget rejects flags that the target does not support, before anything is stored.
func (f *saveFlags) checkTarget(target sources.Target, opts snapshot.SaveOptions) error {
	needsRepository := !f.Retention.Rules().IsZero() || f.SkipUnchanged || f.Keep || f.noCreate || len(f.Supersede) > 0 || f.Queue != nil
	switch {
	case f.Parallel < 0:
		return fmt.Errorf("invalid --parallel %d: it cannot be negative", f.Parallel)
	case int64(f.partSize) > store.MaxPartSize:
		return fmt.Errorf("--part-size %s is too large: S3 allows 5 GiB at most", output.Bytes(int64(f.partSize)))
	case f.StallTimeout < 0 || f.MaxDuration < 0:
		return errors.New("--stall-timeout and --max-duration cannot be negative")
	case opts.Lock != (store.Lock{}) && !store.TraitsAt(target.Path).Locks:
		return hint.With(errors.New("--lock-until and --legal-hold require an S3 bucket with object lock"), "omit them; other stores can protect backups with a policy of their own")
	case needsRepository && target.Kind != sources.Repository:
		return hint.With(errors.New("--no-create, --keep, --keep-*, --queue, --supersede and --skip-unchanged require a directory or bucket, not a single file or a pipe"), "end the name of a directory with a slash")
	case len(f.continues) > 0 && target.Kind != sources.Repository:
		return hint.With(errors.New("--continues requires a directory or bucket, not a single file or a pipe"), "name the repository of the old cluster")
	case opts.Signing.Key != nil && target.Kind == sources.Pipe:
		return errors.New("--sign-with cannot be used with standard output: it signs the manifest, which a pipe does not store")
	case opts.Signing.Trusting() && opts.Signing.Key == nil:
		return errors.New("--trust requires --sign-with here: an unsigned backup would not be trusted later")
	case f.Overwrite && target.Kind != sources.File:
		return errors.New("--overwrite requires a single file: in a directory or bucket, each backup gets its own name")
	}
	return nil
}

func (f *saveFlags) prune(ctx context.Context, a *app.App, target string, policy retention.Policy, saved *snapshot.Saved) (*retention.Pruned, error) {
	repo, err := f.OpenStore(ctx, a, target)
	if err != nil {
		return nil, err
	}
	own := saved.Manifest.Name
	if saved.Unchanged {
		own = ""
	}
	pruned, err := retention.Prune(ctx, repo, retention.PruneOptions{
		Policy: policy, Cluster: saved.Manifest.ClusterID, Continued: true, Saved: saved.Manifest, Own: own,
		Runs: repository.Runs{Dir: sources.RunsDir(a)}, StaleAfter: time.Duration(f.stale), Now: a.Now,
	})
	noteVersions(ctx, a, repo, pruned)
	return pruned, err
}

// parseUntil parses a date, a time, or a duration from now. The duration is 0 for a date or a time.
func parseUntil(s string, now time.Time) (time.Time, time.Duration, error) {
	if s == "" {
		return time.Time{}, 0, nil
	}
	t, err := app.ParseTime(s)
	if err != nil {
		t, err = time.Parse(time.DateOnly, s)
	}
	if err == nil {
		if !t.After(now) {
			return t, 0, fmt.Errorf("--lock-until %s is in the past", s)
		}
		return t.UTC(), 0, nil
	}
	var d flagvalue.Duration
	if err := d.Set(s); err != nil || d == 0 {
		return time.Time{}, 0, fmt.Errorf("invalid --lock-until %q: want a date such as 2027-01-31, a time, or a duration such as 30d", s)
	}
	return now.Add(time.Duration(d)).UTC().Truncate(time.Second), time.Duration(d), nil
}
