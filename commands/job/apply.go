package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

const applyHelp = `Makes the timers or cron lines of this machine agree with all of jobs.yaml. It
compares each job with what is installed, and with what its last test run has
relied on, such as the credentials. If nothing differs, it does nothing.
Otherwise it tests the job as its scheduler will run it, and then installs it.

A job that fails keeps its timer or cron line, and does not stop the others.
But each run reads the files, so the job runs with the settings that have
failed: correct them, or undo your edit. job list shows the failure until an
apply or a run of that job has succeeded.

An installed job that is not in the file is reported, and stays unless you add
--remove-unlisted.

Exit codes: 0 applied, also if nothing has changed; 1 a test or an installation
failed; 2 wrong usage or settings; 5 a change was refused.`

const (
	clearTextFlag = "allow-clear-text"
	removeFlag    = "remove-unlisted"
)

// applyOptions are the flags that job apply and job set share.
type applyOptions struct {
	dryRun, retest, allowsClearText bool
}

func (o *applyOptions) bind(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "show what differs, but change and test nothing")
	cmd.Flags().BoolVar(&o.retest, "test", false, "make a test run even if nothing differs")
	cmd.Flags().BoolVar(&o.allowsClearText, clearTextFlag, false, "let a backup job begin to store clear text: after encrypted backups, or with Secrets in a bucket")
}

func newApplyCmd(a *app.App) *cobra.Command {
	var opts applyOptions
	var removes bool
	marks := app.AddsContexts()
	maps.Copy(marks, app.ChangesStoredDataWith(removeFlag))
	cmd := &cobra.Command{
		Annotations: marks,
		Use:         "apply",
		Short:       "Make the scheduler agree with jobs.yaml",
		Long:        applyHelp,
		Example:     "  etcdkit job apply --dry-run\n  etcdkit job apply -o json",
		Args:        cobra.NoArgs,
	}
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d Directory, _ []string) error {
		if typed := typedConnection(cmd.Flags()).Flags(); len(typed) > 0 {
			return cli.Usage(hint.With(fmt.Errorf("--%s does not apply to the jobs of the file", typed[0]), "omit the flag, or put it below the flags of a job"))
		}
		result, err := d.apply(ctx, opts, removes)
		if result == nil {
			return err
		}
		return errors.Join(a.Print(d.applyResult(result)), err)
	}))
	opts.bind(cmd)
	cmd.Flags().BoolVar(&removes, removeFlag, false, "remove the installed jobs that are not in the file")
	return cmd
}

// apply returns a result unless it could not begin. Its error names the jobs that have failed.
func (d Directory) apply(ctx context.Context, opts applyOptions, removes bool) (*application, error) {
	file, err := d.readJobs()
	if err != nil {
		return nil, err
	}
	if removes && len(file.Names()) == 0 {
		return nil, cli.Guard(hint.With(fmt.Errorf("refusing to remove all jobs: %s is missing or has no job", file.Path),
			"restore the file, or remove each job by its name:%s", d.command("remove", "NAME")))
	}
	result := &application{File: file.Path, DryRun: opts.dryRun, Jobs: []change{}}
	var failures []error
	add := func(c change, err error) {
		if err != nil {
			c = change{Name: c.Name, Action: actionFailed, Error: err.Error(), Next: hint.Of(err)}
			failures = append(failures, err)
		}
		result.Jobs, result.Changed = append(result.Jobs, c), result.Changed || c.Changed
	}
	for _, name := range inOrderOfNeed(file) {
		in, err := d.applyJob(ctx, file, name, jobfile.Values{}, opts)
		if err != nil && !opts.dryRun {
			d.recordFailedApply(name, err)
		}
		if ctx.Err() != nil {
			return result, context.Cause(ctx)
		}
		add(in.change(name), err)
	}
	for _, name := range d.unlisted(ctx, file) {
		c, err := change{Name: name, Action: actionUnlisted}, error(nil)
		if removes {
			c.Action, c.Changed = actionRemoved, true
		}
		if removes && !opts.dryRun {
			err = d.remove(ctx, name)
		}
		add(c, err)
	}
	if len(failures) == 0 {
		return result, nil
	}
	err = cli.KeepKind(fmt.Errorf("%s could not be applied", output.Count(len(failures), "job")), errors.Join(failures...))
	return result, hint.With(err, "an installed job reads the files at each run, so correct them or undo your edit, and apply them again")
}

// inOrderOfNeed returns the jobs of a file with the backups first, the main one before all: the others read their repositories.
func inOrderOfNeed(file *jobfile.File) []string {
	rank := func(name string) int {
		own, _ := file.Settings(name, nil, nil) // applying the job reports a mistake
		switch kind, _ := kindOf(name, own); {
		case name == scheduler.Main:
			return 0
		case kind == scheduler.Backup:
			return 1
		case kind == scheduler.Verify: // an age job wants a verified backup
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(file.Names()), func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

// unlisted returns the jobs that call job run for this directory, but are not in its file.
func (d Directory) unlisted(ctx context.Context, file *jobfile.File) []string {
	names := d.Machine.PossibleNames(ctx)
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		if file.Has(name) {
			return true
		}
		_, status, _ := d.locate(ctx, d.job(name)) // after an error, the job counts as not installed
		return status.Schedule == scheduler.Off || status.Form != scheduler.Managed
	})
}
