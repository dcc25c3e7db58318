package job

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
)

func newRunCmd(a *app.App) *cobra.Command {
	var test, testChat, draft bool
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgJob), // the command of the job declares what it changes
		Use:         "run NAME",
		Short:       "Run a job now, as its timer or cron line does",
		Long: `Runs a job now. Its timer or cron line calls this same command. The job gets
the variables of backup.env; your own variables and the current context do not
change its cluster or its store. It ends at its time limit, records its result
for job list, writes its metrics, calls its ping URL, and posts a failure, a
new cause or a recovery to its chat. With --quiet, a passing run prints nothing,
except the warnings of a backup, and of a defragmentation that leaves a quota
nearly full.

Unless it runs on a terminal, a backup, verify or scan job tries again while
etcd or the store is away, for up to its retry-for. A stored backup is never
repeated, even if the run fails because the cluster is in trouble.

A health job also fails if two runs in a row find that the same voter does not
answer, a certificate expires within 14 days, the quota or the disk is nearly
full, data was lost, or a learner has caught up whose vote would let the cluster
tolerate more failures.

Exit codes: 0 passed; 1 failed, or the time limit has passed; 2 wrong usage or
settings; 3 the job has found a problem; 4 no result, or a backup without
quorum; 5 its command has refused, or the run was skipped because the job is
already running.`,
		Example: "  etcdkit job run backup\n  etcdkit job run defrag --test\n  etcdkit job run backup --test-chat",
		Args:    app.Named(cobra.ExactArgs(1)),
	}
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d jobs.Directory, args []string) error {
		if typed := typedConnection(cmd.Flags()).Flags(); len(typed) > 0 {
			return cli.Usage(hint.With(fmt.Errorf("--%s does not apply to a run of a job", typed[0]), "omit the flag, or store it with job set"))
		}
		if test && testChat {
			return cli.Usage(errors.New("--test cannot be used with --test-chat"))
		}
		mode := jobs.RealRun
		switch {
		case testChat:
			mode = jobs.ChatTest
		case draft:
			mode = jobs.DraftTest
		case test:
			mode = jobs.TestRun
		}
		removeKilledDrills(ctx, d)
		err := d.Run(ctx, args[0], mode, processOf(a, d))
		if err != nil || !testChat {
			return err
		}
		return a.Print(chatTestResult(args[0]))
	}))
	a.OnBadSettings(cmd, func(err error) error {
		if cmd.Flags().Changed("write-out") || a.Global.AllContexts || (cmd.Flags().Changed("config") && a.Global.ConfigFile == "") {
			return err
		}
		return nil // the run ignores the caller's variables, and reports a broken configuration file as its own failure
	})
	cmd.Flags().BoolVar(&test, "test", false, "make a test run, which does not prune, defragment, ping or record its result")
	cmd.Flags().BoolVar(&testChat, "test-chat", false, "only send a test message to the chat-url of the job")
	cmd.Flags().BoolVar(&draft, "draft", false, "test the settings that job set is about to store")
	app.Must(cmd.Flags().MarkHidden("draft"))
	return cmd
}
