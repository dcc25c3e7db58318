package job

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

const setHelp = `Adds or changes a job in jobs.yaml, and applies it. If something differs from
the installed job, it tests the job as its scheduler will run it, and installs
it. If the test fails, the job stays as it was. A test run does not prune,
defragment or ping, and no retention rule counts its backup. A check is
installed if it can run, even if it finds a problem. A backup job is installed
if it has stored its backup, even if the cluster is in trouble.

The kinds are backup (snapshot save), verify (snapshot verify --drill), age
(snapshot age), prune (snapshot prune), health, scan (secrets scan) and defrag
(defrag-all). Flags for that command follow after --. Connection flags, such as
--context, are stored too. Settings that you do not name stay. The command prints
what has changed; job list NAME shows all settings.

Without NAME, --chat-url or --unset chat-url changes the chat of all jobs. The
installed jobs that use it are tested, and the result is that of job apply. A
job's own --chat-url overrides that chat, and none turns it off.

An installed job that is not in jobs.yaml, such as a shipped timer, is taken
over, unless its command or its environment was edited.

Exit codes: 0 installed or unchanged; 1 the test or the installation failed;
2 wrong usage or settings; 5 an edited job or another cron line exists, or an
encrypted job would store clear text.`

func newSetCmd(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgJob, app.ArgText, app.ArgMore).FlagTakes("unset", app.ArgText).CommonFlags("schedule ping-url chat-url repository"),
		Use:         "set NAME [-- FLAG...]",
		Short:       "Add or change a job, test it, and install it",
		Long:        setHelp,
		Example: "  etcdkit job set backup --ping-url file:/etc/etcdkit/ping-url\n" +
			"  etcdkit job set --chat-url file:/etc/etcdkit/chat-url\n" +
			"  etcdkit job set local --kind backup --repository /var/backups/copy/ \\\n      -- --keep-last 6\n" +
			"  etcdkit job set defrag --schedule 'sun 04:30' -- --compact",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed(jobfile.KeyChatURL) || slices.Contains(unsetOf(cmd.Flags()), jobfile.KeyChatURL) {
				return nil
			}
			return app.Named(cobra.MinimumNArgs(1))(cmd, args)
		},
	}
	fs := cmd.Flags()
	var opts jobs.Options
	bindOptions(cmd, &opts)
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d jobs.Directory, args []string) error {
		edit, err := typedEdit(a, fs)
		if err != nil {
			return cli.Usage(err)
		}
		if len(args) == 0 {
			return setChat(ctx, a, d, edit, opts)
		}
		edit.Flags = args[1:]
		change, err := d.Set(ctx, args[0], edit, opts)
		if err != nil {
			return err
		}
		report, err := d.Describe(ctx, args[0]) // after a dry run, it is still the old job, if there is any
		return errors.Join(a.Print(setResult(d, report, change, opts.DryRun)), err)
	}))
	fs.String(jobfile.KeyKind, "", "what the job does: "+strings.Join(scheduler.Kinds(), ", ")+" (default NAME)")
	fs.String(jobfile.KeySchedule, "", "when the job runs: hourly, daily, weekly, an interval such as 6h, 'sun 04:30', a cron expression, or off")
	fs.String(jobfile.KeyRepository, "", "directory, bucket or @NAME (default that of --context, else @main); config set-repository changes the retention of @NAME")
	fs.String(jobfile.KeyPingURL, "", "URL to call after success, or with /fail appended after failure; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyFailURL, "", "URL to call after failure, in place of the ping URL with /fail; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyChatURL, "", "webhook of a chat, such as Slack, for failures and recoveries, or none; may be env:NAME or file:PATH")
	fs.String(jobfile.KeyRetryFor, "", "how long a backup, verify or scan job tries again while etcd or the store is away, or off (default 10m)")
	fs.String(jobfile.KeyMetricsFile, "", "write the metrics of each run also to this file")
	fs.String(jobfile.KeyTimeLimit, "", "end a run after this time, such as 30m (default depends on the kind)")
	fs.StringSlice("unset", nil, "settings or flags to remove from the job, such as ping-url")
	settings.Filled(fs, append(jobfile.Keys(), "unset")...)
	app.DeclareValues(cmd, jobfile.KeyKind, scheduler.Kinds()...)
	app.DeclareValues(cmd, jobfile.KeySchedule, "hourly", "daily", "weekly", "6h", "off")
	app.DeclareValues(cmd, jobfile.KeyTimeLimit, "10m", "2h")
	app.DeclareValues(cmd, jobfile.KeyRetryFor, "10m", "off")
	return cmd
}

// setChat is job set without a name.
func setChat(ctx context.Context, a *app.App, d jobs.Directory, edit jobs.Edit, opts jobs.Options) error {
	if len(edit.Values)+len(edit.Unset) > 1 {
		return cli.Usage(hint.With(errors.New("missing argument NAME: only the chat can be changed for all jobs"), "name the job, or omit the other settings"))
	}
	if len(edit.Unset) == 0 && edit.Values.First(jobfile.KeyChatURL) == "" {
		return cli.Usagef("--chat-url is empty")
	}
	result, err := d.SetChat(ctx, edit.Values.First(jobfile.KeyChatURL), opts)
	if result == nil {
		return err
	}
	return errors.Join(a.Print(sharedChatResult(d, result)), err)
}

func unsetOf(fs *pflag.FlagSet) []string {
	return fs.Lookup("unset").Value.(pflag.SliceValue).GetSlice()
}

// typedEdit returns the changes on a command line.
func typedEdit(a *app.App, fs *pflag.FlagSet) (edit jobs.Edit, err error) {
	edit = jobs.Edit{Values: typedConnection(fs), Unset: unsetOf(fs)}
	for _, key := range jobfile.Keys() {
		if fs.Changed(key) {
			edit.Values[key] = []string{strings.TrimSpace(fs.Lookup(key).Value.String())}
		}
	}
	if location := edit.Values.First(jobfile.KeyRepository); location != "" && location[0] != '@' {
		edit.Values[jobfile.KeyRepository][0], err = sources.StorableURL(a, location)
	}
	return edit, err
}
