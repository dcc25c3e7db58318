// Package job contains the commands that show, install and run the scheduled jobs of a machine.
package job

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/jobdir"
	"github.com/etcdkit/etcdkit/jobs"
)

// NewCmd returns the group of commands for jobs.
func NewCmd(a *app.App) *cobra.Command {
	cmd := a.Group("job", "Show, change and run the scheduled jobs of this machine", newListCmd(a), newApplyCmd(a), newSetCmd(a), newRunCmd(a), newRemoveCmd(a))
	cmd.Long = `Shows, changes and runs the scheduled jobs of this machine: backups, checks and
defragmentation. Their settings are in jobs.yaml in /etc/etcdkit. For another
user than root, the file is in ~/.config/etcdkit, and with --config beside that
file. A systemd timer starts each job, or cron on a machine without systemd.`
	cmd.Example = `  etcdkit job list
  etcdkit job set defrag --schedule 'sun 04:30'
  etcdkit job run backup`
	return cmd
}

// inDirectory adapts a command that works on the selected directory to App.Run.
func inDirectory(a *app.App, command func(ctx context.Context, d jobs.Directory, args []string) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		d, err := jobdir.Selected(a)
		if err != nil {
			return err
		}
		return jobdir.WithExitCode(command(ctx, d, args))
	}
}
