package disk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/disk"
	"github.com/etcdkit/etcdkit/disk/page"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/htmlreport"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	toolversion "github.com/etcdkit/etcdkit/internal/version"
)

// usualDataDir is where packages and kubeadm keep etcd's data.
const usualDataDir = "/var/lib/etcd"

// fioJSON is the format of fio --output-format=json.
const fioJSON output.Format = "fio-json"

// diskFlags are the flags of disk check as they are typed.
type diskFlags struct {
	disk.Options
	pattern, require string
	size, block      flagvalue.Bytes
	report, compare  string
}

// NewCmd returns the group of disk commands.
func NewCmd(a *app.App) *cobra.Command {
	return a.Group("disk", "Check whether a disk is fast enough for etcd", newDiskCheckCmd(a))
}

func newDiskCheckCmd(a *app.App) *cobra.Command {
	var f diskFlags
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgFolder).FlagTakes("require", app.ArgDiskLimits).
			CommonFlags("duration require gentle report compare"),
		Use:   "check [DIR]",
		Short: "Check whether a disk is fast enough for etcd",
		Long: `Measures how long the disk that holds DIR takes to sync small writes, and judges
whether that is fast enough for etcd. Each round writes 22 MiB to a new file in
records of 2300 bytes, and syncs after each record. The result also names the
largest class of cluster that the disk supports. Without DIR, the check uses the
data directory of the etcd, k3s or RKE2 on this node, or ` + usualDataDir + `.

The check needs neither etcd nor fio. It runs the same test as
fio --rw=write --ioengine=sync --fdatasync=1 --bs=2300 --size=22m.

If DIR is missing or not writable, the check uses another directory on its disk.

If a running etcd uses the disk, the check refuses to run (exit code 5) without
--gentle or --force. If etcd's files, process or ports only suggest one, or if
root cannot inspect some processes, it reduces the load as with --gentle. With
reduced load, the disk gets no class.

--require replaces etcd's minimum with your own limits: maximum latencies (p50,
p90, p95, p99, p99.9, max, mean) and minimum rates (iops, write, read). An "ok"
is borderline if any other round misses a limit; the exit code stays 0. Without
--require, a disk is also too slow if two syncs take more than a second.

Exit codes: 0 fast enough; 1 failed; 2 wrong usage; 3 below etcd's minimum (p99
below 10 ms, 50 IOPS, 10 MB/s) or below a --require limit; 4 DIR cannot be
measured, its disk is not mounted, or a limit needs full speed or other flags; 5
a running etcd uses the disk, or may use it and --pattern or --jobs does not
allow a reduced load.`,
		Example: "  etcdkit disk check /var/lib/etcd\n" +
			"  etcdkit disk check /mnt/new --require p99=10ms,iops=500 -o json",
		Args: app.Named(cobra.MaximumNArgs(1)),
		RunE: a.Run(func(ctx context.Context, args []string) error { return runDiskCheck(ctx, a, f, args) }),
	}
	fs := cmd.Flags()
	fs.StringVar(&f.pattern, "pattern", string(disk.Fio), "write pattern: "+flagvalue.JoinNames(disk.Patterns()))
	fs.Var(&f.size, "size", "bytes that each writer writes per round, such as 22MiB (default depends on --pattern)")
	fs.Var(&f.block, "block", "size of one write, such as 64KiB (default depends on --pattern)")
	fs.IntVar(&f.Rounds, "rounds", 0, "number of rounds to measure; the median round is reported (default depends on --pattern)")
	fs.DurationVar(&f.Duration, "duration", 0, "maximum duration of one round, such as 20s (default depends on --pattern)")
	fs.IntVar(&f.Jobs, "jobs", 0, "number of concurrent writers, each with its own file; for --pattern wal, entries per batch; for --pattern etcd, clients (default 1)")
	fs.BoolVar(&f.ODSync, "odsync", false, "open files with O_DSYNC instead of calling fdatasync")
	fs.BoolVar(&f.SkipBandwidth, "skip-bandwidth", false, "skip the bandwidth test, which writes and reads back 128 MiB; the disk then gets no class")
	fs.BoolVar(&f.Gentle, "gentle", false, "reduce the load, for a disk that a running etcd uses: at most 50 writes per second, at most 20% of the time; stop at the first sync slower than 100 ms")
	fs.StringVar(&f.require, "require", "", "limits that replace etcd's minimum, such as p99=10ms,iops=500,write=100MB")
	fs.StringVar(&f.report, "report", "", "also write an HTML report with charts to this file")
	fs.StringVar(&f.compare, "compare", "", "compare with an earlier run whose -o json output was saved to this file")
	return app.Formats(cmd, append(output.Standard(), fioJSON)...)
}

func runDiskCheck(ctx context.Context, a *app.App, f diskFlags, args []string) error {
	opts, err := f.options(a, args)
	if err != nil {
		return cli.Usage(err)
	}
	old, err := f.old(a)
	if err != nil {
		return cli.Usage(err)
	}
	file, err := htmlreport.Create(f.report)
	if err != nil {
		return cli.Usage(err)
	}
	report, err := measureDisk(ctx, a, opts)
	if report == nil {
		return errors.Join(err, file.Discard())
	}
	report.Host, _ = os.Hostname()
	report.Tool = toolversion.String()
	readNeighbours(ctx, a, report)
	if missing := checkMounted(a, opts.Dir, report); missing != nil && (err == nil || errors.Is(err, disk.ErrTooSlow)) {
		err = missing
	}
	if old != nil {
		report.CompareWith(old)
	}
	writePage := func(w io.Writer) error { return page.Write(w, report) }
	pageErr := file.Keep(writePage)
	if caveat := report.Caveat(); caveat != "" && (a.Global.Quiet || a.Format != output.Simple) { // no verdict line shows it
		a.Warn("%s", strings.TrimSpace(caveat+"\n"+report.CaveatNext()))
	}
	return errors.Join(a.Print(diskResult(report, a.NextStep(report.CaveatNext()), errors.Join(err, pageErr))), pageErr, a.Shown(err))
}

// checkMounted adds a warning and returns an error if the disk that is meant for a directory is not the one that was measured.
func checkMounted(a *app.App, dir string, r *disk.Report) error {
	dir, _ = filepath.Abs(dir) // without a working directory, no disk is found
	missing := distro.UnmountedAt(a.Machine, dir)
	if missing.Point == "" {
		return nil
	}
	text := missing.String() + ", so this result is that of another disk"
	r.Warnings = append(r.Warnings, disk.Warning{Name: "unmounted", Text: text})
	return cli.CannotTell(hint.With(errors.New(text), "stop any etcd that uses the directory, mount the disk, and check again:\n%s%s", hint.Indent, missing.Mount))
}

// measureDisk measures the disk and shows the progress.
func measureDisk(ctx context.Context, a *app.App, opts disk.Options) (*disk.Report, error) {
	meter := progress.To(a.Err, a.Redraws(), a.Now, "measuring "+opts.Dir)
	defer meter.Done()
	if !a.Global.Quiet {
		opts.Progress = meter.Update
	}
	report, err := disk.Check(ctx, opts)
	return report, diskKind(err)
}

// options returns the options that the flags and the folder argument select.
func (f diskFlags) options(a *app.App, args []string) (disk.Options, error) {
	opts := f.Options
	opts.Pattern = disk.Pattern(f.pattern)
	opts.Size, opts.Block = int64(f.size), int(f.block)
	opts.Force = a.Global.Force
	if f.require != "" {
		required, err := disk.ParseRequirements(f.require)
		if err != nil {
			return opts, fmt.Errorf("--require: %w", err)
		}
		opts.Require = required
	}
	opts.Root = a.Machine
	if len(args) == 1 {
		opts.Dir = args[0]
		return opts, nil
	}
	opts.Dir = cmp.Or(a.Global.Node().DataDir, a.Machine.Path(cmp.Or(distro.PlannedDataDir(a.Machine), usualDataDir)))
	return opts, nil
}

// diskKind gives an error of the disk package its exit code.
func diskKind(err error) error {
	switch {
	case errors.Is(err, disk.ErrOptions):
		return cli.Usage(err)
	case errors.Is(err, disk.ErrEtcdRunning), errors.Is(err, disk.ErrEtcdUnseen):
		return cli.Guard(err)
	case errors.Is(err, disk.ErrTooSlow):
		return cli.Verdict(err)
	case errors.Is(err, disk.ErrCannotMeasure):
		return cli.CannotTell(err)
	}
	return err
}

// checkResult is the JSON document of a check.
type checkResult struct {
	OK bool `json:"ok"` // true if the command exits 0
	*disk.Report
}

// diskResult returns the report in every output format. next is the step after a caveat, and err is the error with which
// the command ends.
func diskResult(r *disk.Report, next string, err error) output.Result {
	return output.Result{
		Routine: err == nil,
		JSON:    checkResult{OK: err == nil, Report: r},
		Simple: func(w io.Writer) {
			if output.IsBrief(w) {
				printBrief(w, r, cmp.Or(hint.Of(err), next))
				return
			}
			printDisk(w, r)
			if next != "" {
				output.Advice(w, "next: ", next)
			}
		},
		Table: func() ([]string, [][]string) { return diskTable(r) },
		Other: map[output.Format]func(io.Writer) error{fioJSON: r.WriteFio},
	}
}
