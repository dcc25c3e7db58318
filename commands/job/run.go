package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/files/scratch"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

type runFlags struct {
	test, testChat, draft bool
}

func newRunCmd(a *app.App) *cobra.Command {
	var f runFlags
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
full, or data was lost.

Exit codes: 0 passed; 1 failed, or the time limit has passed; 2 wrong usage or
settings; 3 the job has found a problem; 4 no result, or a backup without
quorum; 5 its command has refused, or the run was skipped because the job is
already running.`,
		Example: "  etcdkit job run backup\n  etcdkit job run defrag --test\n  etcdkit job run backup --test-chat",
		Args:    app.Named(cobra.ExactArgs(1)),
	}
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d Directory, args []string) error {
		if typed := typedConnection(cmd.Flags()).Flags(); len(typed) > 0 {
			return cli.Usage(hint.With(fmt.Errorf("--%s does not apply to a run of a job", typed[0]), "omit the flag, or store it with job set"))
		}
		if f.test && f.testChat {
			return cli.Usage(errors.New("--test cannot be used with --test-chat"))
		}
		return d.run(ctx, args[0], f)
	}))
	a.OnBadSettings(cmd, func(err error) error {
		if cmd.Flags().Changed("write-out") || a.Global.AllContexts || (cmd.Flags().Changed("config") && a.Global.ConfigFile == "") {
			return err
		}
		return nil // the run ignores the caller's variables, and reports a broken configuration file as its own failure
	})
	cmd.Flags().BoolVar(&f.test, "test", false, "make a test run, which does not prune, defragment, ping or record its result")
	cmd.Flags().BoolVar(&f.testChat, "test-chat", false, "only send a test message to the chat-url of the job")
	cmd.Flags().BoolVar(&f.draft, "draft", false, "test the settings that job set is about to store")
	app.Must(cmd.Flags().MarkHidden("draft"))
	return cmd
}

func (d Directory) run(ctx context.Context, name string, f runFlags) error {
	if err := jobfile.CheckName(name); err != nil {
		return cli.Usage(err)
	}
	path := d.path(scheduler.JobsFile)
	if f.draft {
		path = d.path(draftFile)
	}
	file, fileErr := jobfile.Read(path)
	if fileErr != nil { // BACKUP_FLAGS may still have a ping URL
		file, _ = jobfile.Parse(path, nil)
	}
	if fileErr == nil && !file.Has(name) {
		fileErr = d.unknownJob(name)
		if !d.isExpected(ctx, name) {
			return fileErr
		}
	}
	s, err := d.resolve(file, name, nil)
	if err = cmp.Or(fileErr, err); err != nil {
		s.schedule = "" // it may be a default in place of an unread one
		err = cli.Usage(err)
	} else if !f.draft && d.stateOf(name).hasLostKey(s) { // job set has decided about a draft
		err = cli.Usage(d.lostKey(s))
	} else if conflict := d.checkRetention(file, s); conflict != nil && !f.draft { // the file was edited by hand
		if s.kind == scheduler.Prune {
			err = cli.Usage(conflict)
		} else {
			d.a.Warn("this run does not prune: %v; %s", conflict, hint.Of(conflict))
			s.arguments = append(s.arguments, scheduler.NoPrune)
		}
	}
	switch {
	case !f.test && !f.testChat && !f.draft:
		return d.runAndReport(ctx, s, err)
	case err != nil:
		return err
	case f.testChat:
		return d.testChat(ctx, s)
	}
	return d.testRun(ctx, s, f.draft)
}

// isExpected reports whether a scheduler calls job run with this name. A mistyped name must leave no metrics behind.
func (d Directory) isExpected(ctx context.Context, name string) bool {
	_, status, _ := d.locate(ctx, d.job(name))
	return (status.Schedule != scheduler.Off && status.Form == scheduler.Managed) || d.stateOf(name).hasRecord()
}

// runAndReport runs a job unless its settings have an error, and reports the outcome.
func (d Directory) runAndReport(ctx context.Context, s jobSettings, failure error) error {
	state := d.stateOf(s.name)
	unlock, stateErr := state.lock(ctx) // a full disk must not prevent the backup, so this error comes last
	if errors.Is(stateErr, scratch.ErrLocked) {
		return cli.Guard(hint.With(fmt.Errorf("skipped: job %s is already running", s.name), "see since when:%s", d.command("list", s.name)))
	}
	defer unlock()
	before, failedApply := state.read(), state.readFailedApply()
	run := record{Kind: cmp.Or(s.kind, before.Kind), Schedule: cmp.Or(s.schedule, before.Schedule), Start: d.a.Now().UTC(), Troubles: before.Troubles}
	stateErr = cmp.Or(stateErr, state.begin(run))
	if err := d.exportVariables(s); err != nil {
		return err
	}
	if failure == nil {
		stateErr = cmp.Or(stateErr, state.rememberKey(s))
		failure = d.executeWithRetries(ctx, s, &run)
	}
	if failure != nil && ctx.Err() != nil && run.Tries > 0 {
		d.a.Warn("the run has ended at try %d; the last reason to try again: %s", run.Tries, run.RetryCause)
	}
	if failure == nil && state.readFailedApply() == failedApply { // a newer one is about settings that this run has not read
		d.forgetFailedApply(s.name)
	}
	run.finish(d.a.Now(), cmp.Or(failure, stateErr))
	stateErr = cmp.Or(stateErr, d.writeMetrics(s, run))
	run.finish(d.a.Now(), cmp.Or(failure, stateErr))
	stateErr = cmp.Or(stateErr, state.end(run))
	if hasURL, err := d.ping(ctx, s, failure == nil && stateErr == nil); hasURL {
		run.Ping = &pingRecord{}
		if err != nil {
			d.a.Warn("ping failed: %v", err)
			run.Ping.Error = err.Error()
		}
		stateErr = cmp.Or(stateErr, errors.Join(d.writeMetrics(s, run), state.end(run)))
	}
	run.finish(run.End, cmp.Or(failure, stateErr))
	if err := d.tellChat(ctx, s, run, before); err != nil {
		d.a.Warn("message to the chat failed: %v", err)
		run.ChatError = err.Error()
		stateErr = cmp.Or(stateErr, state.end(run))
	}
	if failure != nil && stateErr != nil {
		d.a.Warn("%v", stateErr)
	}
	return cmp.Or(failure, stateErr)
}
