// Package job contains the commands that show, install and run the scheduled jobs of a machine.
package job

import (
	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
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
