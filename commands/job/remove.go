package job

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs"
)

func newRemoveCmd(a *app.App) *cobra.Command {
	return &cobra.Command{
		Annotations: app.Unabbreviated(app.AddsContexts().Takes(app.ArgJob)),
		Use:         "remove NAME",
		Short:       "Remove a job from the scheduler and from jobs.yaml",
		Long: `Removes a job: its timer or cron line, its metrics, and its entry in jobs.yaml.
It deletes no backup, and does not stop a run in progress. To keep the settings,
use job set NAME --schedule off instead.

Exit codes: 0 removed; 1 failed; 2 wrong usage, or no such job.`,
		Example: "  etcdkit job remove defrag",
		Args:    app.Named(cobra.ExactArgs(1)),
		RunE: a.Run(inDirectory(a, func(ctx context.Context, d jobs.Directory, args []string) error {
			if err := d.Remove(ctx, args[0]); err != nil {
				return err
			}
			return a.Print(output.Result{
				JSON: removal{Removed: args[0], Changed: true}, Routine: true,
				Table:  func() ([]string, [][]string) { return []string{"removed"}, [][]string{args} },
				Simple: func(w io.Writer) { output.Lead(w, 2, output.Good, "Removed ", "job "+args[0]) },
			})
		})),
	}
}

// removal is the result of job remove.
type removal struct {
	Removed string `json:"removed"` // the name of the job
	Changed bool   `json:"changed"` // always true, because a job that does not exist is an error
}
