package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/health/content"
	"github.com/etcdkit/etcdkit/health/maintain"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/output"
)

const alarmRecoverHelp = `Recovers a cluster that refuses writes because its quota is used up, or that
uses at least 80% of its quota. It shows what fills the database, deletes old
revisions, and defragments one member at a time, like defrag-all. It disarms
NOSPACE on members that have room again, then writes and deletes a test key to
check the result. If it is interrupted, run it again to resume.

It keeps the newest 1000 revisions, or fewer if they would use more than 256 MiB
or a quarter of the quota, or leave less than half of it free. --keep sets an
exact number. The newest version of each key always stays.

It never disarms a CORRUPT alarm, but refuses to run and names the member.

Exit codes: 0 recovered, or nothing to do; 1 failed, or live data alone
fills the quota; 2 wrong usage; 3 the cluster is not healthy enough to continue;
4 no endpoint answered, or required evidence is missing; 5 refused: CORRUPT, no
quorum, a disk is too small, a mount hides the database of this node, or another
maintenance command is running; 129, 130, 131, 143 ended by a signal.`

// NewAlarmRecoverCmd returns the command "alarm recover".
func NewAlarmRecoverCmd(a *app.App) *cobra.Command {
	var (
		opts     maintain.RecoverOptions
		diskFree []string
		dataDirs []string
		metrics  []string
	)
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Annotations: app.Unabbreviated(app.Changes(0, app.Guarded)).Recovers().FlagTakes("data-dir", app.ArgMemberFolder).
			CommonFlags("dry-run keep pause data-dir"),
		Use:     "recover",
		Short:   "Free space and disarm the NOSPACE alarm",
		Long:    alarmRecoverHelp,
		Example: "  etcdkit alarm recover --dry-run\n  etcdkit alarm recover --keep 0",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, _ []string) error {
			free, err := freeSpace(a, diskFree, dataDirs)
			if err != nil {
				return err
			}
			opts.Defrag.DiskFree, opts.Defrag.Force = free, a.Global.Force
			opts.Defrag.MustExist = slices.Sorted(maps.Keys(free))
			opts.KeepFewer = !cmd.Flags().Changed("keep")
			return runAlarmRecover(ctx, a, opts, metrics)
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&opts.DryRun, "dry-run", false, "show what fills the database, and the plan, and change nothing")
	f.Int64Var(&opts.Keep, "keep", maintain.DefaultKeep, "number of revisions to keep; without this flag, fewer if they use too much space")
	f.Float64Var(&opts.DisarmBelow, "disarm-below", maintain.DefaultDisarmBelow, "disarm NOSPACE on members that use less than this share of their quota")
	f.BoolVar(&opts.ReadsUsage, "survey", true, "read all live keys to show what fills the database")
	f.DurationVar(&opts.Defrag.Pause, "pause", 0, "pause between two members")
	f.DurationVar(&opts.Defrag.GateTimeout, "gate-timeout", maintain.DefaultGateTimeout, "how long to wait for the cluster to become healthy between steps")
	f.DurationVar(&opts.Defrag.StallTimeout, "stall-timeout", maintain.DefaultStallTimeout, "give up on a member that has shown no sign of life for this long")
	bindSpace(f, &diskFree, &dataDirs)
	f.StringSliceVar(&metrics, "metrics-urls", nil, "URLs of the members' metrics, matched by host")
	return cmd
}

func runAlarmRecover(ctx context.Context, a *app.App, opts maintain.RecoverOptions, metricsURLs []string) error {
	if opts.Keep < 0 {
		return cli.Usagef("invalid --keep %d: must not be negative", opts.Keep)
	}
	if opts.DisarmBelow <= 0 || opts.DisarmBelow >= 1 {
		return cli.Usagef("invalid --disarm-below %v: want a share between 0 and 1", opts.DisarmBelow)
	}
	tools, endpoints, err := a.Tools(ctx, metricsURLs)
	if err != nil {
		return err
	}
	if disk := addLocalSpace(ctx, a, tools.Doors, opts.Defrag.DiskFree); disk != nil {
		_ = freespace.Keep(ctx, disk.Dir, disk.InUse) // in a recovery, it only warns
	}
	report := newOutcomeReport(a)
	report.endWith(opts.DryRun, recoveryConclusion)
	report.follow(&tools)
	if report.prints {
		opts.OnUsage = func(c content.Usage) {
			report.clear()
			if a.OutTTY && !a.Wide() {
				c.Prefixes = mainPrefixes(c)
			}
			report.print(func(w io.Writer) { writeContent(w, c) })
		}
	}
	out, err := maintain.Recover(ctx, tools, endpoints, opts)
	if a.LockExpired(ctx, &out.Outcome, err) {
		report.plans, report.steps = 0, 0
		out, err = maintain.Recover(ctx, tools, endpoints, opts)
	}
	return errors.Join(a.Print(recoveryResult(report, out, err)), app.Judged(err))
}

// recoveryResult also reports that there was nothing to do, if the alarms could be read.
func recoveryResult(report *outcomeReport, r *maintain.Recovery, err error) output.Result {
	view := report.result(&r.Outcome, err)
	view.JSON = r
	rest := view.Simple
	view.Simple = func(w io.Writer) {
		if len(r.Plan) > 0 {
			rest(w)
			return
		}
		if err == nil {
			output.Text(w, 2, fmt.Sprintf("no NOSPACE alarm is active, and %.0f%% of the quota is used: writes are not blocked", 100*r.QuotaUsed))
		}
	}
	return view
}

// recoveryConclusion says whether writes work, if that is known.
func recoveryConclusion(o *maintain.Outcome, _ error) string {
	hadAlarm := slices.ContainsFunc(o.Plan, func(action maintain.Action) bool { return action.Action == "disarm" })
	switch {
	case countDone(o, "prove") > 0:
		text := "OK: writes work"
		if hadAlarm {
			text += " again"
		}
		if o.FreedBytes > 0 {
			text += "; " + freedWords(o)
		}
		return text
	case hadAlarm && countDone(o, "disarm") == 0:
		return "BAD: writes still fail, because NOSPACE was not disarmed"
	}
	return ""
}

// mainPrefixes keeps up to three prefixes with at least 1% of the used space. It sums up the others, which would
// push the result off the screen.
func mainPrefixes(c content.Usage) []content.PrefixUse {
	n := 1
	for n < min(3, len(c.Prefixes)) && c.Prefixes[n].Bytes*100 >= c.InUseBytes {
		n++
	}
	if len(c.Prefixes) <= n+1 {
		return c.Prefixes
	}
	rest := content.PrefixUse{Prefix: "(others)"}
	for _, p := range c.Prefixes[n:] {
		rest.Bytes, rest.Keys = rest.Bytes+p.Bytes, rest.Keys+p.Keys
	}
	return append(c.Prefixes[:n:n], rest)
}

// writeContent shows what fills the database.
func writeContent(w io.Writer, c content.Usage) {
	output.Text(w, 2, fmt.Sprintf("%s in use: %s in %s, %s in history and overhead",
		output.Bytes(c.InUseBytes), output.Bytes(c.LiveBytes), output.Count(int(c.Keys), "live key"), output.Bytes(c.RestBytes)))
	for _, p := range c.Prefixes {
		fmt.Fprintf(w, "  %10s  %13s  %s\n", output.Bytes(p.Bytes), output.Count(int(p.Keys), "key"), p.Prefix)
	}
	fmt.Fprintln(w)
}
