// Package slowlog is the command "slowlog".
package slowlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
)

type flags struct {
	since    string
	hasSince bool
	report   string
}

// NewCmd returns the command "slowlog".
func NewCmd(a *app.App) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFile, app.ArgMore).FlagTakes("since", app.ArgText).CommonFlags("since report output"),
		Use:         "slowlog [FILE...]",
		Short:       "Find out from etcd's log when and why it was slow",
		Long: `Reads the messages of etcd, and shows when it was slow, the likely cause of each
slow period, and the ranges and clients of the slow requests. It prints no values.

Without a FILE, it reads the journal or the pod's files on this node, and the
metrics of its member. Each FILE has the messages of one member, and - is
standard input. A file can come from etcd, kubectl logs, journalctl, a container
runtime or a log collector, and can be compressed with gzip. A directory, such
as an unpacked support bundle, is searched for the logs of all members.

Exit codes: 0 the messages were read, whether or not etcd was slow; 1 a file
cannot be read; 2 wrong usage; 4 no message of etcd was found.`,
		Example: "  etcdkit slowlog\n  etcdkit slowlog --since 15m\n  etcdkit slowlog m1.log m2.log m3.log.gz --report slow.html\n" +
			"  kubectl -n kube-system logs etcd-cp1 | etcdkit slowlog -",
		Args: cobra.ArbitraryArgs,
	}
	cmd.RunE = a.Run(func(ctx context.Context, files []string) error {
		f.hasSince = cmd.Flags().Changed("since")
		return run(ctx, a, f, files)
	})
	cmd.Flags().StringVar(&f.since, "since", "", "ignore messages before this time, such as 15m, 7d or 2026-01-31T12:00:00Z (default 24h on a node, and no limit for files)")
	cmd.Flags().StringVar(&f.report, "report", "", "also write an HTML report with a chart and the verdict of health to this file")
	return cmd
}

func run(ctx context.Context, a *app.App, f flags, files []string) error {
	var since time.Time
	if f.hasSince {
		var err error
		since, err = app.ParseMoment(f.since, a.Now())
		if errors.Is(err, app.ErrNoZone) {
			return cli.Usage(fmt.Errorf("--since: %w", err))
		}
		if err != nil { // its hint is for backups
			return cli.Usagef("--since: %s", err.Error())
		}
	}
	file, err := createReport(f.report)
	if err != nil {
		return cli.Usage(err)
	}
	found, err := analyze(ctx, a, files, since)
	if err != nil {
		return errors.Join(err, file.Discard())
	}
	printErr := a.Print(view(found))
	return errors.Join(printErr, file.Keep(func(w io.Writer) error { return writeReport(ctx, a, w, found) }))
}
