package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/healthcheck"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/top"
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/health/examine"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
)

// healthOptions are the flags of health.
type healthOptions struct {
	cluster.Options
	metricsURLs []string
	metricsFile string
	logs        []string
	require     []string
	watch       time.Duration
	wait        time.Duration
	bandwidth   top.Bandwidth
	minFree     string
	upgrade     upgradeFlags

	examiner *healthcheck.Examiner // set when the command has connected
}

// maxReads limits the load that one check puts on a cluster.
const maxReads = 10_000

// checkLimits checks the thresholds. It rejects zero, which package cluster
// would replace with the default.
func (o *healthOptions) checkLimits() error {
	l := &o.Limits
	for flag, ok := range map[string]bool{
		"reads": o.Reads > 0, "max-latency": l.Latency > 0, "max-lag": l.Lag > 0, "quota-warning": l.QuotaWarning > 0,
		"quota-critical": l.QuotaCritical > 0, "max-fragmentation": l.Fragmentation > 0, "cert-expiry": l.CertExpiry > 0,
		"max-fsync": l.Fsync > 0, "max-commit": l.Commit > 0, "min-events": l.SampleCount > 0,
	} {
		if !ok {
			return cli.Usagef("invalid --%s: must be greater than 0", flag)
		}
	}
	if l.QuotaWarning > l.QuotaCritical {
		return cli.Usagef("--quota-warning (%v) must not be greater than --quota-critical (%v)", l.QuotaWarning, l.QuotaCritical)
	}
	if o.Reads > maxReads {
		return cli.Usagef("invalid --reads %d: the maximum is %d", o.Reads, maxReads)
	}
	var err error
	l.FragmentedSize, err = flagvalue.ParseBytes(o.minFree)
	if err != nil {
		return cli.Usagef("--min-free: %w", err)
	}
	l.FragmentedSize = max(1, l.FragmentedSize)
	return nil
}

// NewHealthCmd returns the command "health".
func NewHealthCmd(a *app.App) *cobra.Command {
	var opts healthOptions
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Lists().FlagTakes("logs", app.ArgFile).FlagTakes("repository", app.ArgRepository).
			CommonFlags("endpoints watch strict hash upgrade-to output").
			FlagGroup("What to check", "only-endpoints hash require strict wait watch logs").
			FlagGroup("Before an upgrade", "upgrade-to snapshot repository trust").
			FlagGroup("Limits for warnings", "max-latency max-fsync max-commit min-events max-lag max-fragmentation min-free quota-warning quota-critical cert-expiry"),
		Use:   "health",
		Short: "Check the cluster: a verdict, its problems and the next steps",
		Long: `Checks all members of the cluster. It prints each problem with its evidence and
the next step, and one verdict at the end. One reachable endpoint is enough to find all
members. The checks cover reachability, leader, quorum, read latency, raft lag,
versions, database size and quota, alarms, certificates, and disk and network
latency. A wide terminal or -o wide adds the endpoint, lag, disk latency and
round trips of each member. For a healthy cluster, only -o wide says which etcd
was found on the node, and which members have too few syncs to judge their disk.

It also reports elections, stalls and restarts that are over. --wait and
--upgrade-to judge only the present.

With --logs, it reads only the logs of etcd, such as those of a support bundle,
and names why etcd has ended, lost its quorum or refuses its clients. It exits
3 if it names a problem that lasts to the end of a log, and otherwise 4.

If reachability, leader, quota or alarms cannot be checked, the verdict is
UNKNOWN. Other missing evidence is listed, and changes the verdict only with
--require.

Exit codes: 0 healthy, or degraded without --strict; 2 wrong usage; 3 unhealthy,
degraded with --strict, not ready with --upgrade-to, or the member on this
node is down; 4 required evidence is missing, or no endpoint answered.`,
		Example: "  etcdkit health\n  etcdkit health --hash --require metrics,certs --strict -o json\n  etcdkit health --wait 5m\n  etcdkit health --watch 30s\n  etcdkit health --logs m1.log m2.log\n  etcdkit health --upgrade-to 3.6 --snapshot now.db --repository @main",
		Args:    logPaths,
	}
	cmd.RunE = a.Run(func(ctx context.Context, args []string) error {
		if opts.logs != nil {
			return runHealthOfLogs(ctx, a, append(opts.logs, args...))
		}
		return runHealthOrTop(ctx, a, cmd, opts)
	})
	f := cmd.Flags()
	f.BoolVar(&opts.Strict, "strict", false, "exit 3 if the cluster is degraded")
	f.BoolVar(&opts.Hash, "hash", false, "compare the hashes of the members' data at one revision")
	f.BoolVar(&opts.Only, "only-endpoints", false, "check only the given endpoints, not the other members")
	f.StringSliceVar(&opts.require, "require", nil, "evidence without which the verdict is UNKNOWN: reads, metrics, certs, hash, version, members")
	f.StringSliceVar(&opts.metricsURLs, "metrics-urls", nil, "URLs of the members' metrics, matched by host, or HOST:PORT=URL for one client URL (default /metrics at each client URL)")
	f.DurationVar(&opts.Sample, "sample", healthcheck.DefaultSample, "time between two readings of the metrics, which grows to 5s after a slow fsync unless you set it; 0 to read them only if they are the only source of the quota")
	f.IntVar(&opts.Reads, "reads", cluster.DefaultReads, "number of linearizable reads through each member; with only --sample, two per second")
	f.Int64Var(&opts.Quota, "quota-backend-bytes", 0, "quota in bytes of members that do not report one (etcd 3.5 without metrics)")
	f.DurationVar(&opts.watch, "watch", 0, "repeat the check at this interval until Ctrl-C; without a value, every 5s; on a terminal, it opens top")
	f.Lookup("watch").NoOptDefVal = "5s"
	f.DurationVar(&opts.wait, "wait", 0, "wait up to this long for HEALTHY; then DEGRADED exits 3, too")
	f.StringArrayVar(&opts.logs, "logs", nil, "examine logs of etcd in place of a cluster: files, directories, or - for standard input; further paths may follow")
	opts.bandwidth.Bind(f, "with --watch: ")
	f.StringVar(&opts.metricsFile, "metrics-file", "", "write the verdict to this file, for the Prometheus textfile collector")
	opts.bindLimits(f)
	settings.Env(f, "metrics-urls")
	opts.upgrade.bind(cmd)
	a.SetFleet(cmd, healthFleet(a))
	return cmd
}

// bindLimits defines the flags for the limits of warnings.
func (o *healthOptions) bindLimits(f *pflag.FlagSet) {
	o.Limits = cluster.DefaultLimits()
	l := &o.Limits
	f.DurationVar(&l.Latency, "max-latency", l.Latency, "warn if the median read takes longer than this")
	f.Uint64Var(&l.Lag, "max-lag", l.Lag, "warn if this many committed entries wait to be applied by a member")
	f.Float64Var(&l.QuotaWarning, "quota-warning", l.QuotaWarning, "warn if the database uses at least this share of its quota")
	f.Float64Var(&l.QuotaCritical, "quota-critical", l.QuotaCritical, "report a critical problem if the database uses at least this share of its quota")
	f.Float64Var(&l.Fragmentation, "max-fragmentation", l.Fragmentation, "warn if at least this share of the database file is unused")
	f.StringVar(&o.minFree, "min-free", flagvalue.Mebibytes(l.FragmentedSize), "minimum unused space before fragmentation is a warning")
	f.Var((*flagvalue.Duration)(&l.CertExpiry), "cert-expiry", "warn if a certificate expires within this time, such as 14d")
	f.DurationVar(&l.Fsync, "max-fsync", l.Fsync, "warn if the 99th percentile of WAL fsyncs is longer than this")
	f.DurationVar(&l.Commit, "max-commit", l.Commit, "warn if the 99th percentile of backend commits is longer than this")
	f.Uint64Var(&l.SampleCount, "min-events", l.SampleCount, "minimum number of events for judging a percentile; unless you set it, three slow fsyncs are a warning, too")
}

// watchInterval accepts the interval of --watch after a space. A flag whose value is optional leaves it
// behind as an argument.
func watchInterval(cmd *cobra.Command, args []string) error {
	if f := cmd.Flags().Lookup("watch"); len(args) == 1 && f.Changed && f.Value.String() == f.NoOptDefVal {
		if _, err := duration.Parse(args[0]); err == nil {
			return f.Value.Set(args[0])
		}
		return fmt.Errorf("invalid --watch %q: want a duration, such as 5s", args[0])
	}
	return cobra.NoArgs(cmd, args)
}

func runHealth(ctx context.Context, a *app.App, opts healthOptions) error {
	for _, name := range opts.require {
		kind := problem.Group(name)
		if !verdict.Optional(kind) {
			return cli.Usagef("invalid --require %q: want reads, metrics, certs, hash, version or members", name)
		}
		opts.Require = append(opts.Require, kind)
		opts.Hash = opts.Hash || kind == problem.GroupHash
	}
	if err := opts.checkLimits(); err != nil {
		return err
	}
	if err := opts.upgrade.check(opts.watch > 0); err != nil {
		return err
	}
	if opts.watch > 0 && opts.Hash { // computing a hash blocks writes on that member
		return cli.Usagef("--hash cannot be used with --watch: each hash blocks writes on its member")
	}
	if opts.wait > 0 && opts.watch > 0 {
		return cli.Usagef("--wait cannot be used with --watch")
	}
	if opts.wait > 0 && opts.Hash {
		return cli.Usagef("--hash cannot be used with --wait: each hash blocks writes on its member")
	}
	opts.Timeout, a.Global.ToleratesFiles = a.Global.CommandTimeout, true
	access, endpoints, err := a.Access(ctx, opts.metricsURLs)
	if err != nil {
		return err
	}
	opts.examiner, err = healthcheck.New(ctx, a, opts.upgrade.repo)
	if err != nil {
		return err
	}
	opts.examiner.IsDeciding, opts.examiner.UpgradeTo, opts.examiner.IsLive = opts.judgesOnlyPresent(), opts.upgrade.to, opts.watch > 0
	a.NoteOtherEtcds(ctx, "health")
	noteUncheckedNode(ctx, a)
	if opts.watch > 0 {
		return watchHealth(ctx, a, access, endpoints, opts)
	}
	report, err := awaitHealth(ctx, a, access, endpoints, opts)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	watched := a.OneTTY && a.Format == output.Simple
	shown, _ := shownProblems(report, a.Wide())
	if watched && errors.Is(err, verdict.ErrUnknown) && foundNoCluster(report) && len(shown) == 1 && opts.metricsFile == "" && opts.examiner.Unread == "" {
		p := shown[0] // one error says everything
		where := contextClause(a.Global.ReachedContext()) + p.Member
		return cli.CannotTell(a.NameDefault(hint.With(fmt.Errorf("%w: %s: %s", verdict.ErrUnknown, where, p.Evidence), "%s", p.Next)))
	}
	if source := a.Global.EndpointSource(); source != "" && foundNoCluster(report) {
		err = hint.With(err, "%s", source)
	}
	// Print the report even if the verdict is an error.
	printErr := a.Print(healthResult(report, a.Global.ReachedContext(), err == nil))
	if printErr == nil && watched && isShown(report, err) {
		return &cli.ChildExit{Code: app.ExitVerdict} // the report is on the same terminal
	}
	return errors.Join(printErr, app.Judged(err))
}

// noteUncheckedNode says that the report is not about the etcd of this node. A job, and a run for one of several contexts, have no reader for that.
func noteUncheckedNode(ctx context.Context, a *app.App) {
	node := a.Relation(ctx).Other
	if node.LocalURL == "" || a.Witness != nil {
		return
	}
	state := "was not checked, because it is not known to belong to this cluster; to check it"
	if node.IsDown(ctx) {
		state = "is down, and is not known to belong to this cluster; to find the cause"
	}
	a.Note("the etcd of this node %s, run:%s", state, hint.Command("etcdkit", "--discover", node.Name, "health"))
}

// isShown reports whether the report of an unhealthy cluster contains everything that err says.
func isShown(report verdict.Report, err error) bool {
	return report.Verdict == verdict.Unhealthy && errors.Is(errors.Unwrap(cli.Core(err)), verdict.ErrUnhealthy)
}

// membersOf returns what the next check needs to find the members again. It has no metrics, because
// --sample says how long they are measured.
func membersOf(r verdict.Report) *cluster.Facts {
	r.Members = slices.Clone(r.Members)
	for i := range r.Members {
		r.Members[i].Metrics = nil
	}
	return &r.Facts
}

// checkHealth returns the report with the next steps for this run, and the verdict as an error.
func checkHealth(ctx context.Context, a *app.App, access ask.Access, endpoints []string, opts healthOptions) (verdict.Report, error) {
	answered := a.Waiting(opts.Sample+2*time.Second, "all members to answer")
	report, err := opts.examiner.Examine(ctx, access, endpoints, opts.Options)
	answered()
	if ctx.Err() != nil {
		return report, context.Cause(ctx)
	}
	if report.Verdict == verdict.Unknown && !examine.HasAnswer(report.Facts) {
		err = explainNoAnswer(a, err)
	}
	if opts.upgrade.to != "" && len(report.Members) > 0 {
		err = cmp.Or(opts.upgrade.judge(ctx, a, &report), err)
	}
	if opts.metricsFile != "" {
		err = errors.Join(err, metricsfile.Write(opts.metricsFile, healthMetrics(report)))
	}
	a.AdviseNext(&report, endpoints)
	return report, err
}

// explainNoAnswer adds to a verdict which settings may be missing.
func explainNoAnswer(a *app.App, failure error) error {
	if tried := a.DefaultEndpoint(); tried != "" {
		failure = fmt.Errorf("%w: no endpoint is set, and %s does not answer", verdict.ErrUnknown, tried)
		if next := a.UnselectedContexts(); next != "" {
			failure = hint.Append(failure, next)
		}
	}
	return a.AdviseCertificates(failure)
}
