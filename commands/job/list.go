package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs"
)

func newListCmd(a *app.App) *cobra.Command {
	var isStrict bool
	cmd := &cobra.Command{
		Annotations: app.AddsContexts().Takes(app.ArgJob).Lists().NamesIn("name"),
		Use:         "list [NAME]",
		Short:       "Show the jobs with their last and next runs",
		Long: `Shows each job with its schedule, its last result, its next run, its alerts, its
cluster and its repository, and whether it is installed, can start, and has run
when it should have. That includes jobs that are not in jobs.yaml. With NAME, it
also shows each setting and its source, but never a secret URL, and how to read
the output of the job.

With --strict, a job does not work if it is neither active nor off, if its last
apply, run, ping or chat message has failed, if the result of its last run is
lost, or if it cannot prune because of the rules of another job.

Exit codes: 0 listed, also if a job has failed; 2 wrong usage, no such job, or
jobs.yaml cannot be used; 3 --strict has found a job that does not work, or no
job at all.`,
		Example: "  etcdkit job list\n  etcdkit job list backup -o json",
		Args:    app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(inDirectory(a, func(ctx context.Context, d jobs.Directory, args []string) error {
			reports, err := d.List(ctx, args)
			if err != nil && len(reports) == 0 {
				return err
			}
			var v verdict
			if isStrict {
				err = cmp.Or(err, judge(reports))
				v.OK = new(err == nil)
			}
			result := listResult(d, reports, v)
			if len(args) > 0 && !a.Selects() {
				result = jobResult(reports[0], v)
			}
			result.Routine = isStrict && err == nil
			err = errors.Join(a.Print(result), err)
			if leak := d.CheckVariables(ctx); leak != nil {
				a.Warn("%v; %s", leak, hint.Of(leak))
			}
			return err
		})),
	}
	cmd.Flags().BoolVar(&isStrict, "strict", false, "exit 3 if a job does not work, or if there is none")
	return cmd
}

// judge returns the verdict of --strict.
func judge(reports []jobs.Report) error {
	if len(reports) == 0 {
		return cli.Verdict(errors.New("no job is installed"))
	}
	var bad []string
	for _, r := range reports {
		if !r.Works() {
			bad = append(bad, r.Name)
		}
	}
	if bad == nil {
		return nil
	}
	return cli.Verdict(fmt.Errorf("not all jobs work: %s", strings.Join(bad, ", ")))
}
