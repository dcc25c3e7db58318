package utl

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/dbfile"
)

// newDefragCmd is used only under upstream's name. Natively, defrag has a flag for
// a data directory, see WithDataDir.
func newDefragCmd(t *tree) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "defrag", Short: "Defragment the data directory of a stopped etcd",
		RunE: t.run(func(ctx context.Context, _ []string) error { return runDefrag(ctx, t, dir) }),
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "data directory to defragment (required)")
	app.Must(cmd.MarkFlagRequired("data-dir"))
	app.Must(cmd.MarkFlagDirname("data-dir"))
	return cmd
}

// WithDataDir adds a flag to the defrag of members that makes it defragment a data
// directory instead.
func WithDataDir(a *app.App, cmd *cobra.Command) {
	t := &tree{App: a}
	var dir string
	cmd.Flags().StringVar(&dir, "data-dir", "", "defragment this data directory of a stopped etcd, instead of members")
	app.Must(cmd.MarkFlagDirname("data-dir"))
	t.bindTimeout(cmd.Flags())
	timeout := cmd.Flags().Lookup("timeout")
	timeout.Usage = "with --data-dir: " + timeout.Usage
	members, offline := cmd.RunE, t.run(func(ctx context.Context, _ []string) error { return runDefrag(ctx, t, dir) })
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if dir == "" {
			return members(cmd, args)
		}
		if cmd.Flags().Changed("cluster") {
			return cli.Usagef("--data-dir and --cluster cannot be used together")
		}
		return offline(cmd, args)
	}
}

func runDefrag(ctx context.Context, t *tree, dir string) error {
	d, err := dbfile.Defragment(ctx, dir, t.lockWait, t.log())
	if err != nil && t.upstream() {
		return fmt.Errorf("Failed to defragment etcd data[%s] (%w)", dir, err) //nolint:staticcheck // upstream's words
	}
	if err != nil || t.upstream() {
		return err
	}
	defer adviseCompact(t, d)
	return t.print(output.Result{
		Routine: true,
		JSON:    defragmented{DataDir: d.DataDir, BytesBefore: d.Before, BytesAfter: d.After},
		Simple: func(w io.Writer) {
			fmt.Fprintf(w, "defragmented %s: %s\n", d.DataDir, output.SizeChange(d.Before, d.After))
		},
	})
}

// adviseCompact says what a defragmentation could not repair.
func adviseCompact(t *tree, d *dbfile.Defragmented) {
	var left []string
	if d.History > 0 {
		left = append(left, output.Bytes(d.History)+" of the file are old revisions, which only a compaction frees")
	}
	if d.NoSpace {
		left = append(left, "NOSPACE is still active")
	}
	if len(left) > 0 {
		t.Warn("%s. If etcd starts, run:%s\nOtherwise, restore all members without their history:%s", strings.Join(left, ", and "),
			hint.Command("etcdkit", "alarm", "recover"),
			hint.Command("etcdkit", "snapshot", "restore", d.DataDir, "--compact", "--dry-run", "--move-aside", "--data-dir", d.DataDir))
	}
}

type defragmented struct {
	DataDir     string `json:"dataDir"`
	BytesBefore int64  `json:"bytesBefore"`
	BytesAfter  int64  `json:"bytesAfter"`
}
