package snapshot

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

const initHelp = `Sets up encrypted backups to URL: a directory, s3://BUCKET/PREFIX/ or
azblob://CONTAINER/PREFIX/. It checks the store, creates a key, takes the first
backup, and proves that it can be restored. It then runs the job once as its
timer or cron will, and fails if that fails. It never prunes, and overwrites no
key or setting. If several machines run it at once, only one creates a key.

It can be repeated, then also without URL. If nothing has changed, it verifies
the last backup of this machine again, and takes none. No retention rule counts
the backup of a repetition or of a test run.

On a machine that is set up, --schedule changes or disables the job backup.
--context NAME of another cluster adds @NAME and the job backup-NAME, with the
key and the store's credentials of @main; with --endpoints, it adds the context.

The key, the repository @main, the connection, and the store's variables in this
shell, such as AWS_SECRET_ACCESS_KEY, go to /etc/etcdkit. For another user than
root, they go to ~/.config/etcdkit, and with --config to the directory of that file.

The defaults are --compress zstd, --node-files on a node, and for a repository
without backups --keep-within 24h --keep-hourly 48 --keep-daily 14
--keep-weekly 8 --keep-log 7d. A --keep-* rule adds to them, unless --max-size
is set; 0 removes one. Given a public key, it creates no key. Without the secret
key, or if memory or disk space is short, it runs no drill.

Exit codes: 0 set up; 1 a step failed; 2 wrong usage or configuration; 3 the
store lacks a permission, or the backup is damaged; 4 no quorum, or the drill
has no result; 5 another setting, key or job exists.`

type initFlags struct {
	sources.RepoFlags
	schedule string
	pingURL  string
	chatURL  string
	dryRun   bool
	noPrune  bool

	postQuantum bool
}

func newSnapshotInitCmd(a *app.App) *cobra.Command {
	f := &initFlags{}
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgFolder).
			CommonFlags("schedule keep-daily ping-url chat-url s3-endpoint").
			FlagGroup("Setting up", "schedule ping-url chat-url dry-run").
			FlagGroup("Which backups to keep", "no-prune "+retention.RuleNames).
			FlagGroup("What to save", "node-files include compress").
			FlagGroup("Encryption and signatures", "post-quantum encrypt-to identity sign-with sign-password-file trust"),
		Use:   "init [URL]",
		Short: "Set up scheduled, encrypted and tested backups",
		Long:  initHelp,
		Example: "  etcdkit snapshot init s3://backups/etcd/ --schedule hourly --keep-daily 30 \\\n" +
			"      --ping-url file:/etc/etcdkit/ping-url\n" +
			"  etcdkit snapshot init /var/backups/etcd/ --schedule daily --dry-run\n" +
			"  etcdkit snapshot init s3://backups/lab/ --context lab --schedule hourly",
		Args: app.Named(cobra.MaximumNArgs(1)),
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		s := &initRun{a: a, cmd: cmd, flags: f}
		err := s.decide(ctx, args)
		if err == nil && !f.dryRun {
			err = s.withStored(s.apply(ctx))
		}
		if err != nil {
			return err
		}
		return a.Print(s.result())
	})
	f.BindSettings(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.schedule, "schedule", "", "when to back up: hourly, daily, weekly, an interval such as 6h, 'daily 04:30', a cron expression, or off")
	fs.StringVar(&f.pingURL, "ping-url", "", "URL to call after each backup, with /fail appended after a failure; may be env:NAME or file:PATH")
	fs.StringVar(&f.chatURL, "chat-url", "", "webhook of Slack, Mattermost or Google Chat for the failures of all jobs; may be env:NAME or file:PATH")
	fs.BoolVar(&f.dryRun, "dry-run", false, "show the settings and the job, but change nothing")
	fs.BoolVar(&f.noPrune, "no-prune", false, "set no retention rules, and accept credentials that cannot delete or can only write")
	bindPostQuantum(cmd, &f.postQuantum)
	settings.Filled(fs, "schedule", "ping-url", "chat-url")
	app.DeclareValues(cmd, "schedule", "hourly", "daily", "6h", "off")
	return cmd
}

// apply writes the settings, proves them, and then schedules the job.
func (s *initRun) apply(ctx context.Context) error {
	if s.keepsSettings { // a job must end even if the cluster or the store is gone
		if s.job.wanted.HasAlerts() { // their URLs may be in new variables
			if err := s.writeVariables(); err != nil {
				return err
			}
		}
		return s.applyJob(ctx)
	}
	if err := s.report(s.plan.Prepare(ctx, s.a.Now)); err != nil { // first, so that no setting names a key that does not exist
		return err
	}
	file, err := s.write(ctx)
	if err != nil {
		return err
	}
	if err := s.asJob(ctx, file, s.saveAndDrill); err != nil {
		return hint.Append(err, adviceToRepeat)
	}
	s.findChecks(ctx)
	return s.applyJob(ctx)
}

const adviceToRepeat = "this run has scheduled nothing; repeat it when the cause is gone"

// write stores the variables and the settings, and returns the new configuration file.
func (s *initRun) write(ctx context.Context) (*settings.File, error) {
	if err := os.MkdirAll(s.folder, 0o700); err != nil {
		return nil, err
	}
	hasNewVariables := len(s.variables.Changed) > 0
	if err := s.writeVariables(); err != nil {
		return nil, err
	}
	file, isEdited, err := sources.EditConfigAt(ctx, s.a, s.file.Path, s.edit)
	if err != nil {
		return nil, err
	}
	file.Path, s.hasNewSettings = s.file.Path, hasNewVariables || isEdited // it may be a link
	s.noteEdit(file)
	return file, nil
}
