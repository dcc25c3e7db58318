package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	toolversion "github.com/etcdkit/etcdkit/internal/version"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// verifyFlags are the flags of snapshot verify.
type verifyFlags struct {
	sources.RepoFlags
	verify.Options
	level            string
	drill            bool
	all, latest      bool
	chain            bool
	cluster          string
	encryptionConfig string

	read    []*repository.Backup // to choose the backups
	listing *repository.Listing  // from which the backups were chosen
}

const verifyHelp = `Verifies backups of REPO (the latest, NAME, or all with --all) or a FILE, up to
one of these levels:

  stored     the stored bytes match the SHA-256 in the backup manifest
  decoded    the decrypted and decompressed backup is the snapshot that etcd
             sent: all pages and revisions are readable, and the number of keys
             and the hash match the manifest (default)
  restored   a drill (--drill): an etcd started from the backup in a scratch
             directory serves the same keys at the same revision with the same
             hash; the times of the steps add up to the recovery time

--chain verifies the change log instead: it replays the change log from each backup
to the next one, and compares all keys. A gap in the change log counts as damage.
It selects the cluster as snapshot age does.

The result is recorded beside the backup, for list, show and age. An encrypted
backup requires its secret key in --identity, except with --level stored.

Files that were saved with the backup are verified, too. If Kubernetes has
encrypted Secrets, the stored encryption configuration, or --encryption-config,
must decrypt them. Without either, or with a KMS, a note names the keys they need.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 verified; 2 wrong usage; 3 damaged, its Secrets cannot be
decrypted, or it is from after a loss of data that snapshot age reports;
4 unknown: the backup could not be read, has neither a SHA-256 nor a manifest,
requires another secret key, or is from an etcd that is too new for a drill.`

func newSnapshotVerifyCmd(a *app.App) *cobra.Command {
	f := &verifyFlags{}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgBackupPath, app.ArgBackup).Lists().
			CommonFlags("drill latest all identity level"),
		Use:   "verify [REPO|FILE] [NAME]",
		Short: "Verify that a backup can be restored",
		Long:  verifyHelp,
		Example: "  etcdkit snapshot verify s3://backups/prod/ --identity key.txt\n" +
			"  etcdkit snapshot verify @main --drill --scratch /var/tmp\n  etcdkit snapshot verify backup.db",
		Args: app.Named(cobra.MaximumNArgs(2)),
		RunE: a.Run(func(ctx context.Context, args []string) error {
			source, err := f.OrDefault(a, args)
			if err != nil {
				return sources.Unreachable(err)
			}
			return sources.Unreachable(runSnapshotVerify(ctx, a, f, source, args[min(1, len(args)):]))
		}),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindIdentity()
	f.BindSigning()
	fs := cmd.Flags()
	fs.StringVar(&f.level, "level", "", "level to verify: stored, decoded or restored (default decoded)")
	fs.BoolVar(&f.drill, "drill", false, "test the restore; same as --level restored")
	fs.BoolVar(&f.latest, "latest", false, "verify the latest backup (the default)")
	fs.BoolVar(&f.all, "all", false, "verify all backups")
	fs.BoolVar(&f.chain, "chain", false, "verify the change log: replay it from each backup to the next, and compare")
	fs.StringVar(&f.Scratch, "scratch", "", "directory for decoded and restored copies (default the system's temporary directory)")
	fs.BoolVar(&f.NoRecord, "no-record", false, "do not record the result beside the backup")
	bindCluster(fs, &f.cluster, "consider only backups of this cluster")
	settings.Env(fs, "cluster-id")
	sources.BindEncryptionConfig(cmd, &f.encryptionConfig)
	return cmd
}

func runSnapshotVerify(ctx context.Context, a *app.App, f *verifyFlags, text string, names []string) error {
	accepted := sources.Repositories | sources.Backup
	if len(names) == 0 && !f.chain {
		accepted |= sources.Files
	}
	source, err := f.ResolveIn(ctx, a, text, accepted, &f.cluster)
	if err != nil {
		return err
	}
	if len(names) == 0 || names[0] == sources.Latest {
		if err := sources.CheckOwner(ctx, a, source, f.cluster); err != nil {
			return err
		}
	}
	opts, err := f.options(a, source.Repo, names)
	if err != nil {
		return err
	}
	meter := progress.To(a.Err, a.Redraws(), a.Now, "verifying")
	if !a.Global.Quiet {
		opts.Progress = meter.Update
	}
	defer meter.Done()
	if source.Kind.Has(sources.Files) {
		v, err := verifySingle(ctx, source, opts)
		if err != nil {
			return err
		}
		meter.Done()
		results := []*repository.Verification{v}
		err = judgeVerified(results)
		if errors.Is(err, cli.ErrVerdict) {
			err = hint.With(err, "use another copy or an older backup; if the cluster is running, save a new backup now")
		}
		if err == nil {
			m, _ := repository.ManifestOf(source.Path) // the verification has judged an unreadable one
			err = cmp.Or(judgeLoss(m.CheckValues(), ""), judgeUse(results))
		}
		return reportVerified(ctx, a, results, err)
	}
	repo, name := source.Store, source.Backup
	if name != "" && name != sources.Latest {
		names = append(names, name)
	}
	if f.chain {
		links, err := f.verifyChain(ctx, a, source, opts)
		meter.Done()
		if err != nil {
			err = source.ExplainEmpty(ctx, a, err)
		}
		return reportChain(a, links, err)
	}
	chosen, results, err := f.chooseAndVerify(ctx, a, repo, source.Text, names, opts)
	if len(chosen) == 0 {
		return source.ExplainEmpty(ctx, a, err)
	}
	meter.Done()
	if !f.all {
		sources.WarnOtherContext(a, &chosen[0].Manifest)
	}
	verdict := judgeVerified(results)
	if errors.Is(verdict, cli.ErrVerdict) && !f.all && !verify.OnlyFilesDamaged(results[0]) {
		verdict = f.adviseFallback(ctx, source, chosen[0], len(names) == 0, verdict)
	}
	if err == nil && !errors.Is(verdict, cli.ErrVerdict) { // a loss shows without the secret key, too
		verdict = worstOf(verdict, f.checkLoss(ctx, a, source, chosen, len(names) > 0 && names[0] != sources.Latest), judgeUse(results))
	}
	return reportVerified(ctx, a, results, errors.Join(err, verdict))
}

// worstOf returns the first verdict among some errors, or else the first error.
func worstOf(errs ...error) error {
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, cli.ErrVerdict) }); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errs...)
}

// verifySingle verifies a file or an object. Only a file can have a manifest beside it.
func verifySingle(ctx context.Context, file *sources.Source, opts verify.Options) (*repository.Verification, error) {
	if file.Kind == sources.Object {
		return verify.Object(ctx, file.Single, file.Path, opts)
	}
	return verify.File(ctx, file.Path, opts)
}

// checkLoss returns a verdict if the named or the latest backup is from after a loss or has a destroyed value, and warns if the latest one lacks files.
func (f *verifyFlags) checkLoss(ctx context.Context, a *app.App, source *sources.Source, chosen []*repository.Backup, isNamed bool) error {
	if isNamed {
		return judgeLoss(cmp.Or(f.listing.CheckNamed(ctx, chosen[0], a.Now()), chosen[0].CheckValues()), source.Location)
	}
	cluster := chosen[0].ClusterID
	if len(repository.Clusters(chosen)) > 1 { // a restore leaves the emptied cluster behind under its old ID
		succession, err := f.listing.Succession(ctx)
		cluster = succession.Current()
		if err != nil || cluster == "" {
			return err
		}
	}
	v := f.listing.View(cluster, f.read)
	latest := v.Backup(v.Timeline.Latest(false))
	if latest == nil {
		return nil
	}
	for _, warning := range f.listing.View(cluster, f.read).FilesWarnings(ctx) {
		a.Warn("%s", warning)
	}
	return judgeLoss(cmp.Or(v.CheckLatest(ctx, latest), latest.CheckValues()), source.Location)
}

// judgeUse returns an error if intact backups would not bring back their Secrets, or if a drill could not start etcd.
func judgeUse(results []*repository.Verification) error {
	return cmp.Or(judgeSecrets(results), judgeBoots(results))
}

func judgeBoots(results []*repository.Verification) error {
	for _, v := range results {
		if reason := whyNotBooted(v); reason != "" {
			return cli.CannotTell(hint.With(errors.New(reason), "upgrade etcdkit to complete the drill, or verify with --level decoded"))
		}
	}
	return nil
}

// chooseAndVerify returns the chosen backups and their results. If another machine prunes the latest backup
// meanwhile, its result is lost, so the new latest backup is verified instead.
func (f *verifyFlags) chooseAndVerify(ctx context.Context, a *app.App, repo store.Store, source string, names []string, opts verify.Options) ([]*repository.Backup, []*repository.Verification, error) {
	const attempts = 5 // each member of a large cluster can save one backup in the same hour
	latest := !f.all && (len(names) == 0 || names[0] == sources.Latest)
	for attempt := 1; ; attempt++ {
		var chosen []*repository.Backup
		err := f.WithOneCluster(ctx, a, source, &f.cluster, func() (err error) {
			chosen, err = f.choose(ctx, a, repo, names)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		results, err := verifyEach(ctx, repo, chosen, opts)
		damaged := len(results) > 0 && results[0].Result == repository.ResultBad
		if !latest || damaged || attempt == attempts || store.IsDown(err) {
			return chosen, results, err
		}
		b := chosen[0]
		if _, statErr := repo.Stat(ctx, b.Key(b.Name+repository.ManifestSuffix)); !errors.Is(statErr, store.ErrNotExist) {
			return chosen, results, err
		}
		a.Note("%s was deleted during the verification; verifying the new latest backup", b.Name)
	}
}

// adviseFallback adds to the verdict on one damaged backup that the others were not checked, and which one to check next.
func (f *verifyFlags) adviseFallback(ctx context.Context, source *sources.Source, damaged *repository.Backup, latest bool, verdict error) error {
	c := repository.Choice{Cluster: damaged.ClusterID, Name: sources.Latest, OlderOK: true, Damaged: []string{damaged.Name}}
	if latest {
		verdict = fmt.Errorf("%w; only the latest backup was checked", verdict)
	}
	next, _, err := repository.Choose(ctx, source.Store, c)
	if err != nil {
		return hint.With(verdict, "found no good backup to fall back on; save a new backup now")
	}
	args := []string{"etcdkit", "snapshot", "verify", source.Location, repository.ShortID(next.Name)}
	args = append(args, sources.AccessFlags(f.FlagSet)...)
	return hint.With(verdict, "save a new backup. The fallback is %s (%s, revision %s); verify it, or all backups with --all:%s",
		repository.ShortID(next.Name), output.Time(next.CreatedAt), revisions(&next.Manifest), hint.Command(args...))
}

// verifyEach verifies backups, and continues after one has failed.
func verifyEach(ctx context.Context, repo store.Store, chosen []*repository.Backup, opts verify.Options) ([]*repository.Verification, error) {
	results, err := verify.Backups(ctx, repo, chosen, opts)
	if opts.NoRecord || ctx.Err() != nil || store.IsDown(err) {
		return results, err
	}
	for _, cluster := range repository.Clusters(chosen) {
		repository.RefreshIndex(ctx, repo, cluster)
	}
	return results, err
}

func (f *verifyFlags) options(a *app.App, repo *sources.Repo, names []string) (verify.Options, error) {
	opts := f.Options
	opts.Level = repository.Level(f.level)
	if f.latest && f.all {
		return opts, cli.Usagef("--latest and --all cannot be used together")
	}
	if f.chain && (len(names) > 0 || f.latest || f.all || f.drill || f.level != "") {
		return opts, cli.Usagef("--chain cannot be used with NAME, --latest, --all, --drill or --level")
	}
	if f.drill && f.level != "" && opts.Level != repository.LevelRestored {
		return opts, cli.Usagef("--level %s and --drill cannot be used together", f.level)
	}
	if f.drill {
		opts.Level = repository.LevelRestored
	}
	switch opts.Level {
	case "", repository.LevelStored, repository.LevelDecoded, repository.LevelRestored:
	default:
		return opts, cli.Usagef("invalid --level %q: want stored, decoded or restored", f.level)
	}
	if f.encryptionConfig != "" {
		var err error
		opts.EncryptionConfig, err = sources.EncryptionConfigOf(a, f.encryptionConfig)
		if err != nil {
			return opts, cli.Usage(err)
		}
	}
	return withKeys(a, repo, opts)
}

// withKeys completes the options of a verification with the keys of its repository, and with the facts of this run.
func withKeys(a *app.App, repo *sources.Repo, opts verify.Options) (_ verify.Options, err error) {
	opts.Signing, err = repo.ReadSigning(a)
	if err != nil {
		return opts, err
	}
	if opts.Signing.Trusting() && opts.Signing.Key == nil && !opts.NoRecord {
		opts.NoRecord = true
		a.Note("the result is not recorded: without --sign-with the record would not be trusted")
	}
	ids, err := repo.ReadIdentities(a)
	opts.Identities, opts.Now, opts.ToolVersion = ids, a.Now, toolversion.String()
	return opts, err
}

// choose returns the backups to verify.
func (f *verifyFlags) choose(ctx context.Context, a *app.App, repo store.Store, names []string) ([]*repository.Backup, error) {
	if len(names) == 1 && f.all {
		return nil, cli.Usagef("--all and NAME cannot be used together")
	}
	if len(names) == 1 && f.latest {
		return nil, cli.Usagef("--latest and NAME cannot be used together")
	}
	var err error
	f.listing, err = repository.ReadListing(ctx, repo, f.cluster)
	if err != nil {
		return nil, err
	}
	if len(f.listing.Manifests) == 0 {
		sources.WarnOfHidden(ctx, a, repo, f.cluster, true)
	}
	f.listing.Brief = f.all
	if f.all {
		all, err := f.listing.Backups(ctx)
		if err != nil {
			return nil, err
		}
		if len(all) == 0 {
			return nil, fmt.Errorf("verify: %w in %s", repository.ErrNoBackup, repo.URL())
		}
		f.read = all
		return all, nil
	}
	name := sources.Latest
	if len(names) == 1 {
		name = names[0]
	}
	b, all, err := f.listing.Choose(ctx, repository.Choice{Cluster: f.cluster, Name: name})
	if err != nil {
		return nil, err
	}
	f.read = all
	if len(names) == 0 {
		for _, skipped := range repository.SkippedNotes(all, b) {
			a.Warn("%s", skipped)
		}
		noteHistories(a, all, b)
	}
	return []*repository.Backup{b}, nil
}

// reportVerified prints the results with their warnings, and returns the verdict on the whole run.
func reportVerified(ctx context.Context, a *app.App, results []*repository.Verification, verdict error) error {
	for _, v := range results {
		if v.Doubt != "" {
			a.Warn("%s %s, even if it is intact", v.Name, v.Doubt)
		}
		for _, l := range v.LeftAlone {
			a.Warn("%s", l)
		}
	}
	err := a.Print(verifyResult(results, verdict == nil))
	noteSecrets(ctx, a, results)
	if needsIdentity(results) && a.Global.Typed("key") {
		a.Warn("--key was not used to decrypt: it is the key of a TLS client certificate")
	}
	return errors.Join(err, verdict)
}

func needsIdentity(results []*repository.Verification) bool {
	return slices.ContainsFunc(results, func(v *repository.Verification) bool { return v.NeedsIdentity })
}

// judgeVerified returns an error for the worst result.
func judgeVerified(results []*repository.Verification) error {
	count := map[repository.Result]int{}
	for _, v := range results {
		count[v.Result]++
	}
	switch bad, unknown := count[repository.ResultBad], count[repository.ResultUnknown]; {
	case len(results) == 1 && verify.OnlyFilesDamaged(results[0]):
		return cli.Verdict(hint.With(repository.ErrFilesDamaged, "save a new backup; the snapshot of this one can still be restored, without --files-to"))
	case bad == 1 && len(results) == 1:
		return cli.Verdict(errors.New("the backup is damaged"))
	case bad > 0:
		damaged := fmt.Errorf("%d of %s damaged", bad, output.Count(len(results), "backup"))
		return cli.Verdict(hint.With(damaged, "save a new backup, and check the disk or the store for the cause"))
	case unknown > 0:
		cause := fmt.Errorf("%d of %s could not be verified", unknown, output.Count(len(results), "backup"))
		if len(results) == 1 {
			cause = errors.New("the backup could not be verified")
		}
		if needsIdentity(results) {
			cause = hint.With(cause, "pass the secret key of the backup with --identity FILE; to check only the stored bytes, add --level stored")
		}
		return cli.CannotTell(cause)
	}
	return nil
}
