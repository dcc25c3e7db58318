package ctl

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/client/v3/snapshot"

	"github.com/etcdkit/etcdkit/commands/shared/app"
)

// newSnapshotCmd is etcdctl's snapshot command, for upstream's dialect only. The
// etcdkit tree has its own.
func newSnapshotCmd(t *tree) *cobra.Command {
	save := &cobra.Command{
		Annotations: app.ChangesNothing(),
		Use:         "save <filename>", Short: "Save a snapshot of one member to a file",
		RunE: t.run(func(ctx context.Context, args []string) error { return runSnapshotSave(ctx, t, args) }),
	}
	return t.group("snapshot <subcommand>", "Save snapshots", groupMaintenance, save)
}

func runSnapshotSave(ctx context.Context, t *tree, args []string) error {
	if len(args) != 1 {
		return badArgs("snapshot save expects one argument <filename>")
	}
	c, err := t.connection()
	if err != nil {
		return err
	}
	cfg, err := c.Client()
	if err != nil {
		return coded(exitBadArgs, err)
	}
	// Saving has no timeout unless the user sets one.
	if t.cmd.Flags().Changed("command-timeout") {
		var cancel context.CancelFunc
		ctx, cancel = t.Timeout(ctx)
		defer cancel()
	}
	version, err := snapshot.SaveWithVersion(ctx, t.upstreamLog(), cfg, args[0])
	if err != nil {
		return coded(exitInterrupted, err)
	}
	fmt.Fprintf(t.Out, "Snapshot saved at %s\n", args[0])
	if version != "" {
		fmt.Fprintf(t.Out, "Server version %s\n", version)
	}
	return nil
}
