package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/output/progress"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/archiver"
	"github.com/etcdkit/etcdkit/snapshot/changelog/watch"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// archiveFlags are the flags of snapshot archive as they are typed.
type archiveFlags struct {
	saveFlags
	archiver.Options
	omitted            error          // of the files of a base, with --once
	settings           *sources.Watch // nil before the first run, and with --once
	maxSize, spoolSize flagvalue.Bytes
	baseEvery          flagvalue.Duration
}

func newSnapshotArchiveCmd(a *app.App) *cobra.Command {
	f := &archiveFlags{}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgRepository).PrintsNoResult().
			CommonFlags("once interval base-every encrypt-to metrics-file").
			FlagGroup("What to store, and when", "cluster once interval max-size base-every compress node-files include").
			FlagGroup("Encryption, signatures and locks", "encrypt-to allow-clear-text sign-with sign-password-file trust lock-until").
			FlagGroup("If the repository fails", "spool spool-size"),
		Use:   "archive [REPO]",
		Short: "Store every change of the cluster, until stopped",
		Long: `Archives a cluster in REPO: a directory ending in /, an s3:// or azblob:// URL, or @NAME
of a configured repository. The archive consists of backups, called bases, and a
log of all changes after them. The command runs until it is stopped, and
continues where the last run ended. If several runs archive one cluster,
one is active and the others are on standby. A run follows changes of the
repository's location and keys, and of its context, in the configuration file.

"etcdkit snapshot list REPO" shows what can be restored. The archive grows until
you delete its old parts: add --keep-log 7d to the rules of "snapshot prune".

Without a public key, it refuses to follow an encrypted backup of the cluster,
and to store Kubernetes objects in a bucket without an unencrypted backup of the
cluster. --allow-clear-text overrides both.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 stopped, or with --once done; 1 failed; 2 wrong usage or
configuration; 5 clear text would begin, a configured directory has lost its
backups, or with --once, another run archives the cluster.`,
		Example: "  etcdkit snapshot archive s3://backups/prod/ --spool /var/lib/etcdkit/spool\n" +
			"  etcdkit snapshot archive /backup/ --once",
		Args: cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, args []string) error { return runSnapshotArchive(ctx, a, f, args) }),
	}
	f.bind(cmd)
	return cmd
}

func (f *archiveFlags) bind(cmd *cobra.Command) {
	f.BindS3(cmd, "")
	f.BindTrust()
	f.BindSigning()
	f.BindEncryption()
	f.BindInclude()
	fs := cmd.Flags()
	bindAllowClearText(fs, &f.allowClearText)
	fs.BoolVar(&f.cluster, "cluster", false, "use all members of the cluster, not only --endpoints")
	fs.StringSliceVar(&f.saveFlags.metrics, "metrics-urls", nil, "URLs of the members' metrics pages, matched by host (default /metrics at each client URL)")
	settings.Env(fs, "metrics-urls")
	f.BindCompression("zstd", "")
	fs.DurationVar(&f.Interval, "interval", watch.DefaultInterval, "how often new changes are stored")
	fs.Var(&f.maxSize, "max-size", "size at which changes are stored before --interval has passed (default 16 MiB)")
	fs.Var(&f.baseEvery, "base-every", "time between two bases; a large change log or changed users cause an earlier one (default 24h)")
	fs.BoolVar(&f.Once, "once", false, "store the changes up to now, and exit")
	fs.StringVar(&f.Spool, "spool", "", "local directory in which changes wait while REPO does not accept them")
	fs.Var(&f.spoolSize, "spool-size", "maximum size of --spool (default 1 GiB)")
	fs.StringVar(&f.lockUntil, "lock-until", "", "protect new objects from deletion for a duration such as 30d; with --once also until a date or time")
	settings.Filled(fs, "lock-until")
	fs.StringVar(&f.metricsFile, "metrics-file", "", "write the state to this file every --interval, for the Prometheus textfile collector")
}

func runSnapshotArchive(ctx context.Context, a *app.App, f *archiveFlags, args []string) error {
	a.SaveMemory()
	if a.LowerPriority != nil { // a base would otherwise take half a core from etcd or its clients
		a.LowerPriority()
	}
	text, err := f.OrDefault(a, args)
	if err != nil {
		return err
	}
	if slices.Contains([]string{"status", "list", "ls", "info"}, text) {
		return cli.Usage(hint.With(fmt.Errorf("snapshot archive has no command %q", text),
			"show what can be restored, and how recent the archive is:\n  etcdkit snapshot list\n  etcdkit snapshot age"))
	}
	if sources.ParseTarget(text).Kind != sources.Repository {
		return cli.Usagef("%q is not a repository: want a directory ending in /, s3://BUCKET/PREFIX/ or @NAME", text)
	}
	if err := f.RefuseLocalTarget(text); err != nil {
		return err
	}
	f.Target = text
	located, err := f.Locate(a, text)
	if err != nil {
		return err
	}
	err = f.followSettings(ctx, a, f.archive(ctx, a, located))
	if err == nil && f.Once {
		return f.omitted
	}
	return explainClearText(a, explainArchive(err, f.Target), f.Target)
}

// archive runs the archiver with one state of the settings of its repository.
func (f *archiveFlags) archive(ctx context.Context, a *app.App, located *sources.Repo) (err error) {
	target := sources.ParseTarget(f.Target)
	target.Path = located.Path
	opts := f.Options
	opts.Save, err = f.saveFlags.options(a, located)
	if err != nil {
		return err
	}
	if f.lockUntil != "" && !f.Once && f.lockFor == 0 {
		return cli.Usage(hint.With(fmt.Errorf("--lock-until %s is a date: after it, the store would refuse every segment", f.lockUntil), "use a duration, such as --lock-until 30d"))
	}
	if err := f.checkTarget(target, located.Keep, opts.Save); err != nil {
		return cli.Usage(err)
	}
	var d destination
	located.Outage = nil // the archiver outlasts an outage, so each request has all its retries
	opts.Repository, d, err = f.openDestination(ctx, a, located, &opts.Save)
	if err != nil {
		return err
	}
	d.archive = true
	f.watchSettings(a, located, &opts)
	conn, err := a.Connection()
	if err != nil {
		return err
	}
	opts.Dial = func(ctx context.Context, endpoint string) (archiver.Client, error) {
		return a.Dial(ctx, conn.At(endpoint))
	}
	opts.Connect = func(ctx context.Context, endpoints ...string) (*clientv3.Client, error) {
		return a.DialChosen(context.WithoutCancel(ctx), conn.At(endpoints...))
	}
	opts.MaxBytes, opts.MaxSpool, opts.BaseEvery, opts.Temp = int64(f.maxSize), int64(f.spoolSize), time.Duration(f.baseEvery), f.Spool
	opts.Protect = func() store.Lock {
		lock := opts.Save.Lock
		if f.lockFor > 0 { // a duration begins anew for each object
			lock.Until = a.Now().Add(f.lockFor).UTC().Truncate(time.Second)
		}
		return lock
	}
	advise := func(err error) error { return adviseRoom(ctx, a, err, located, f.hasTypedRules()) }
	done := f.report(a, d, &opts, advise)
	opts.Source, err = f.source(ctx, a, allMembers)
	if err == nil {
		opts.FollowMembers = f.cluster && !f.Once
		if f.cluster { // one list of members may be wrong, or become outdated
			opts.Source.Endpoints = append(opts.Source.Endpoints, conn.Endpoints...)
		}
		err = archiver.Run(ctx, opts)
	} else if !errors.Is(err, cli.ErrUsage) && !errors.Is(err, cli.ErrGuard) {
		archiver.UploadSpool(ctx, opts)
	}
	done()
	return advise(err)
}

// explainArchive adds the exit code and the next step to the error of a run.
func explainArchive(err error, location string) error {
	if etcd.Is(err, rpctypes.ErrPermissionDenied) {
		return hint.With(err, "use a user with the role root: an archive reads all keys, takes snapshots, and writes its lock below %s/", watch.LockKey)
	}
	if errors.Is(err, archiver.ErrActive) {
		return cli.Guard(hint.With(err, "only one run can archive a cluster; if the other one writes to this repository, no action is needed\n"+
			"if it writes to another repository, OTHER, copy from there:%s", hint.Command("etcdkit", "snapshot", "copy", "OTHER", location)))
	}
	return sources.StoreKind(err)
}

// report sets the functions that tell the user and the monitoring what happens. Call done at the end.
func (f *archiveFlags) report(a *app.App, d destination, opts *archiver.Options, adviseRoom func(error) error) (done func()) {
	if !f.Once {
		a.TimeMessages()
	}
	opts.Report = func(e archiver.Event) {
		switch {
		case errors.Is(e.Cause, freespace.ErrTooLittle):
			a.Warn("%s\n%s", e.Text, hint.Of(adviseRoom(e.Cause)))
		case e.Warning:
			a.Warn("%s", e.Text)
		default:
			a.Note("%s", e.Text)
		}
	}
	var last atomic.Pointer[archiver.Status]
	opts.Saved = func(saved *snapshot.Saved) {
		reportProblems(a, saved)
		d.check(a, saved)
		if err := saved.Judge(false); err != nil && f.Once {
			f.omitted = err
		} else if err != nil {
			a.Warn("%v", err)
		}
		m := saved.Manifest
		last.Store(&archiver.Status{Active: true, Revision: m.RevisionAfter, CompleteUntil: m.CreatedAt})
		a.Note("saved base %s from %s: %s, %s stored", repository.ShortID(m.Name), m.Endpoint, revisionOf(m), output.Bytes(m.StoredBytes))
	}
	write := func(archiver.Status) error { return nil }
	if f.metricsFile != "" {
		write = archiveMetricsWriter(f.metricsFile, a.Now)
	}
	opts.Observe = func(s archiver.Status) {
		last.Store(&s)
		if err := write(s); err != nil {
			a.Warn("%v", err)
		}
	}
	stop := showArchive(a, &last)
	return func() {
		stop()
		if s := last.Load(); s != nil && s.Revision > 0 {
			a.Note("archived up to revision %d", s.Revision)
		}
	}
}

// showArchive keeps a line on the terminal that says how far the archive is, until stop is called.
func showArchive(a *app.App, last *atomic.Pointer[archiver.Status]) (stop func()) {
	if !a.Redraws() || a.Global.Quiet {
		return func() {}
	}
	line, terminal := progress.NewLine(output.Unguarded(a.Err)), a.Err
	a.Err = output.Guard(line)                              // a guard behind the line would escape the colours of warnings
	ctx, cancel := context.WithCancel(context.Background()) //nolint:forbidigo // the line stays until the end, also after Ctrl-C
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if s := last.Load(); s != nil {
					line.Show(archiveLine(*s, a.Now()))
				}
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
		line.Show("")
		a.Err = terminal
	}
}

// archiveLine describes the state of an archive in a few words.
func archiveLine(s archiver.Status, now time.Time) string {
	switch {
	case s.Standby || s.Revision == 0: // a run that has only lost its cluster keeps the line
		return ""
	case s.SpoolSegments > 1: // one is normal, during its upload
		return fmt.Sprintf("archived up to revision %d; %d segments wait in the spool", s.Revision, s.SpoolSegments)
	case s.CompleteUntil.IsZero():
		return fmt.Sprintf("archived up to revision %d", s.Revision)
	}
	return fmt.Sprintf("archived up to revision %d, %s ago", s.Revision, output.Elapsed(now.Sub(s.CompleteUntil)))
}

// metricLastGap is kept when the next run replaces the metrics file.
const metricLastGap = "etcdkit_archive_last_gap_timestamp_seconds"

// archiveMetricsWriter returns a function that writes the metrics file of a run.
func archiveMetricsWriter(path string, now func() time.Time) func(archiver.Status) error {
	reported := 0 // gaps in the file
	return func(s archiver.Status) error {
		gauges := archiveMetrics(s, now())
		if s.Gaps > reported {
			gauges = append(gauges, metricsfile.One(metricLastGap, "Time at which the last gap in the change log was found.", float64(now().Unix())))
		}
		if err := metricsfile.Write(path, gauges, metricLastGap); err != nil {
			return err
		}
		reported = s.Gaps
		return nil
	}
}

func archiveMetrics(s archiver.Status, now time.Time) []metricsfile.Gauge {
	active := 0.0
	if s.Active {
		active = 1
	}
	gauges := []metricsfile.Gauge{
		metricsfile.One("etcdkit_archive_active", "1 if this run archives the cluster, 0 if it is on standby.", active),
		metricsfile.One("etcdkit_archive_updated_timestamp_seconds", "Time at which these metrics were written.", float64(now.Unix())),
		metricsfile.One("etcdkit_archive_revision", "Revision with which the archive ends.", float64(s.Revision)),
		metricsfile.One("etcdkit_archive_lag_revisions", "Number of revisions that are not archived yet.", float64(s.Lag)),
		metricsfile.One("etcdkit_archive_segments", "Number of log segments that this run has stored.", float64(s.Segments)),
		metricsfile.One("etcdkit_archive_stored_bytes", "Size of the log segments that this run has stored.", float64(s.Bytes)),
		metricsfile.One("etcdkit_archive_gaps", "Number of gaps in the change log since this run started.", float64(s.Gaps)),
		metricsfile.One("etcdkit_archive_spool_segments", "Number of log segments that wait for the repository.", float64(s.SpoolSegments)),
		metricsfile.One("etcdkit_archive_spool_bytes", "Size of the log segments that wait for the repository.", float64(s.SpoolBytes)),
	}
	if !s.CompleteUntil.IsZero() {
		gauges = append(gauges, metricsfile.One("etcdkit_archive_lag_seconds", "Time since the moment up to which every change is archived.",
			max(0, now.Sub(s.CompleteUntil).Seconds())))
	}
	return gauges
}
