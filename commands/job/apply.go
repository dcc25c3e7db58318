package job

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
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

const removeFlag = "remove-unlisted"

// bindOptions adds the flags that job apply and job set share.
func bindOptions(cmd *cobra.Command, o *jobs.Options) {
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show what differs, but change and test nothing")
	cmd.Flags().BoolVar(&o.Retest, "test", false, "make a test run even if nothing differs")
	cmd.Flags().BoolVar(&o.AllowsClearText, jobs.ClearTextFlag, false, "let a backup job begin to store clear text: after encrypted backups, or with Secrets in a bucket")
}

func newApplyCmd(a *app.App) *cobra.Command {
	var opts jobs.Options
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
	cmd.RunE = a.Run(inDirectory(a, func(ctx context.Context, d jobs.Directory, _ []string) error {
		if typed := typedConnection(cmd.Flags()).Flags(); len(typed) > 0 {
			return cli.Usage(hint.With(fmt.Errorf("--%s does not apply to the jobs of the file", typed[0]), "omit the flag, or put it below the flags of a job"))
		}
		result, err := d.Apply(ctx, opts, removes)
		if result == nil {
			return err
		}
		return errors.Join(a.Print(applyResult(d, result)), err)
	}))
	bindOptions(cmd, &opts)
	cmd.Flags().BoolVar(&removes, removeFlag, false, "remove the installed jobs that are not in the file")
	return cmd
}
