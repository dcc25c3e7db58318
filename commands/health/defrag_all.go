package health

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/health/maintain"
)

// defragOptions are the flags of defrag-all.
type defragOptions struct {
	maintain.DefragOptions
	minFree     string
	diskFree    []string
	dataDirs    []string
	dryRun      bool
	lockWait    time.Duration
	metricsURLs []string
}

// NewDefragAllCmd returns the command "defrag-all".
func NewDefragAllCmd(a *app.App) *cobra.Command {
	var opts defragOptions
	cmd := &cobra.Command{
		Annotations: app.Changes(0, app.Guarded).FlagTakes("data-dir", app.ArgMemberFolder).
			CommonFlags("dry-run all members compact min-fragmentation").
			FlagGroup("Which members", "all members skip-leader min-fragmentation min-free min-quota-used").
			FlagGroup("What to do", "dry-run compact keep continue-on-error pause wait-for-lock gate-timeout stall-timeout").
			FlagGroup("Free disk space", "data-dir disk-free"),
		Use:   "defrag-all",
		Short: "Free unused space, one member at a time, the leader last",
		Long: `Defragments the members that have enough unused space, one at a time. --dry-run
shows how much space each member will free, how long it will be blocked (an
estimate), and whether the copy fits on its disk. Followers come first; then
leadership moves to another voter, and the old leader is defragmented last.
Learners are skipped.

etcd updates its size in use only with a write. If that size decides the plan,
the command first grants and revokes leases. A dry run writes nothing, and says
if the size may be outdated.

Before each member, it waits until the cluster is healthy and all members have
caught up. It stops at the first failure and lists the remaining members. If a
signal arrives, it finishes the current member and stops. A lock in etcd (key
` + maintain.LockKey + `) prevents two runs at the same time.

Exit codes: 0 done, or nothing to do; 1 failed; 2 wrong usage; 3 the cluster is
not healthy enough to continue; 4 no endpoint answered, or quorum is lost and
there is nothing to do; 5 refused: quorum would be lost, a disk is too small, a
mount hides the database of this node, or another maintenance command is
running; 129, 130, 131, 143 ended by a signal.`,
		Example: "  etcdkit defrag-all --dry-run\n  etcdkit defrag-all --compact --pause 30s\n  etcdkit defrag-all --members m1,m2 --all",
		Args:    cobra.NoArgs,
		RunE:    a.Run(func(ctx context.Context, _ []string) error { return runDefragAll(ctx, a, opts) }),
	}
	f := cmd.Flags()
	f.BoolVar(&opts.dryRun, "dry-run", false, "show the plan and change nothing")
	f.StringSliceVar(&opts.Members, "members", nil, "defragment only these members (names, IDs or endpoints), even if little space is unused")
	f.BoolVar(&opts.All, "all", false, "defragment every member, even if little space is unused")
	f.BoolVar(&opts.SkipLeader, "skip-leader", false, "do not defragment the leader")
	f.Float64Var(&opts.MinFragmentation, "min-fragmentation", maintain.DefaultMinFragmentation, "defragment members whose unused share of the file is at least this")
	f.StringVar(&opts.minFree, "min-free", flagvalue.Mebibytes(maintain.DefaultMinFree), "minimum unused space before --min-fragmentation applies")
	f.Float64Var(&opts.MinQuotaUsed, "min-quota-used", maintain.DefaultMinQuotaUsed, "defragment members that use at least this share of their quota, if 10% of the file is unused")
	f.BoolVar(&opts.Compact, "compact", false, "compact old revisions first, to free their space too")
	f.Int64Var(&opts.Keep, "keep", maintain.DefaultKeep, "number of revisions that --compact keeps")
	f.DurationVar(&opts.Pause, "pause", 0, "pause between two members")
	f.DurationVar(&opts.lockWait, "wait-for-lock", 0, "wait up to this long for another maintenance command to finish, and plan only then")
	f.DurationVar(&opts.GateTimeout, "gate-timeout", maintain.DefaultGateTimeout, "how long to wait for the cluster to become healthy between steps")
	f.DurationVar(&opts.StallTimeout, "stall-timeout", maintain.DefaultStallTimeout, "give up on a member that has shown no sign of life for this long")
	f.BoolVar(&opts.ContinueOnError, "continue-on-error", false, "continue with the next member after a failure")
	bindSpace(f, &opts.diskFree, &opts.dataDirs)
	f.StringSliceVar(&opts.metricsURLs, "metrics-urls", nil, "URLs of the members' metrics, matched by host")
	return cmd
}

// smallestShare stands for 0, which package cluster would replace with its default.
const smallestShare = 1e-9

func (o *defragOptions) parse(a *app.App) error {
	var err error
	o.MinFree, err = flagvalue.ParseBytes(o.minFree)
	if err != nil {
		return cli.Usagef("--min-free: %w", err)
	}
	if o.Keep < 0 {
		return cli.Usagef("invalid --keep %d: must not be negative", o.Keep)
	}
	// Package cluster replaces 0 with its default, so 0 becomes the smallest value.
	o.MinFree = max(1, o.MinFree)
	o.MinFragmentation, o.MinQuotaUsed = max(smallestShare, o.MinFragmentation), max(smallestShare, o.MinQuotaUsed)
	o.DiskFree, err = freeSpace(a, o.diskFree, o.dataDirs)
	o.MustExist = slices.Sorted(maps.Keys(o.DiskFree))
	return err
}

func runDefragAll(ctx context.Context, a *app.App, opts defragOptions) error {
	if err := opts.parse(a); err != nil {
		return err
	}
	opts.Force = a.Global.Force
	if (opts.All || len(opts.Members) > 0) && !opts.dryRun && a.InTTY { // a job cannot answer
		if err := confirmStandstill(ctx, a); err != nil {
			return err
		}
	}
	turn := lockQueue{a: a, limit: opts.lockWait, since: time.Now()}
	if _, err := turn.wait(ctx); err != nil {
		return app.Judged(err)
	}
	tools, endpoints, err := a.Tools(ctx, opts.metricsURLs)
	if err != nil {
		return err
	}
	addLocalSpace(ctx, a, tools.Doors, opts.DiskFree)
	report := newOutcomeReport(a)
	report.endWith(opts.dryRun, defragConclusion)
	report.follow(&tools)
	run := maintain.Defrag
	if opts.lockWait > 0 {
		run = maintain.DefragInTurn
	}
	if opts.dryRun {
		run = maintain.DefragDryRun
	}
	out, err := run(ctx, tools, endpoints, opts.DefragOptions)
	for turn.comesAgain(ctx, out, err) {
		report.plans, report.steps = 0, 0
		out, err = run(ctx, tools, endpoints, opts.DefragOptions)
	}
	if opts.lockWait == 0 && a.LockExpired(ctx, out, err) {
		report.plans, report.steps = 0, 0
		out, err = run(ctx, tools, endpoints, opts.DefragOptions)
	}
	return errors.Join(a.Print(report.result(out, err)), app.Judged(err))
}

// defragConclusion says how much space was freed, or why none was.
func defragConclusion(o *maintain.Outcome, err error) string {
	switch {
	case countDone(o, "defrag") > 0:
		return freedWords(o)
	case err != nil:
		return ""
	case slices.ContainsFunc(o.Plan, func(action maintain.Action) bool { return action.LittleUnused }):
		return "nothing was defragmented: the unused space is below --min-free or --min-fragmentation; to defragment anyway, add --all"
	}
	return "nothing was defragmented: every member was skipped, for the reason above"
}

// confirmStandstill asks before the only member of a cluster is defragmented, because the
// cluster serves no requests meanwhile.
func confirmStandstill(ctx context.Context, a *app.App) error {
	conn, err := a.Connection()
	if err != nil {
		return err
	}
	members, err := a.ListMembers(ctx, conn)
	if err != nil || len(members) != 1 {
		return nil //nolint:nilerr // the defragmentation reports why the members are unknown
	}
	return a.Confirm("The cluster has a single member and serves no requests while it is defragmented. Continue?")
}
