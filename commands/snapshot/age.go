package snapshot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ageFlags are the flags of snapshot age.
type ageFlags struct {
	sources.RepoFlags
	limit, verifiedLimit flagvalue.Duration
	cluster, metricsFile string
	foreign              bool
}

func newSnapshotAgeCmd(a *app.App) *cobra.Command {
	f := ageFlags{limit: flagvalue.Duration(26 * time.Hour)}
	cmd := &cobra.Command{
		Annotations: app.ChangesNothing().Takes(app.ArgRepository).Lists(),
		Use:         "age [REPO]",
		Short:       "Check that backups and their verifications are recent enough",
		Long: `Shows the age of the newest good backup of REPO, and of the newest backup whose
content was verified. If save --skip-unchanged finds no change, the last backup
counts as taken at that time. If a change log continues the newest backup,
this backup counts as taken at the end of the change log. Backups with a date in the
future are ignored with a warning. With --endpoints or --context, only backups
of that cluster count, if it answers. If REPO has several clusters, the current
context selects one, too.

For @main of snapshot init, the default of --max is the limit of its job:
BACKUP_MAX_AGE in backup.env, which follows the schedule.

With --foreign, the snapshots of other tools count too, by the time of their
files. If one of them is the newest, it is read, and must not be damaged.

` + sources.DefaultRepositoryHelp + `

Exit codes: 0 recent enough; 2 wrong usage or configuration; 3 too old or
missing, or the cluster has lost data since an earlier backup, or has a
destroyed value; 4 unknown: REPO could not be read, or the only backup that may
be recent enough is unreadable or has a date in the future.`,
		Example: "  etcdkit snapshot age @main\n  etcdkit snapshot age s3://backups/prod/ --max 26h --verified-max 8d",
		Args:    cobra.MaximumNArgs(1),
		RunE:    a.Run(func(ctx context.Context, args []string) error { return runSnapshotAge(ctx, a, &f, args) }),
	}
	f.BindS3(cmd, "")
	f.BindTrust()
	a.OnBadSettings(cmd, f.unknown)
	fs := cmd.Flags()
	fs.Var(&f.limit, "max", "maximum age of the newest good backup, such as 26h or 2d; 0 for no limit; @main takes its default from its job")
	fs.Var(&f.verifiedLimit, "verified-max", "maximum age of the newest verified backup, such as 8d (default no limit)")
	bindCluster(fs, &f.cluster, "consider only backups of this cluster")
	settings.Env(fs, "cluster-id")
	fs.StringVar(&f.metricsFile, "metrics-file", "", "write the ages to this file, for the Prometheus textfile collector")
	fs.BoolVar(&f.foreign, "foreign", false, "also count the snapshots of other tools, such as k3s or OpenShift")
	a.SetFleet(cmd, ageFleet())
	return cmd
}

// unknown records a check without a result: the backups are not fresh, whatever the last run wrote.
func (f *ageFlags) unknown(err error) error {
	if f.metricsFile != "" && !strings.Contains(f.metricsFile, app.ContextVariable) {
		err = errors.Join(err, metricsfile.Write(f.metricsFile, ageMetrics(&repository.Freshness{})))
	}
	return sources.Unreachable(err)
}

func runSnapshotAge(ctx context.Context, a *app.App, f *ageFlags, args []string) error {
	location, err := f.OrDefault(a, args)
	if err != nil {
		return f.unknown(err)
	}
	repo, err := f.ResolveIn(ctx, a, location, sources.Repositories, &f.cluster)
	if err != nil {
		return f.unknown(err)
	}
	if err := sources.CheckOwner(ctx, a, repo, f.cluster); err != nil {
		return f.unknown(err)
	}
	if err := f.AskCluster(ctx, a, &f.cluster); err != nil { // recent backups of another cluster must not pass
		return f.unknown(err)
	}
	isOfJob := f.takeLimitOfJob(a, repo.Path)
	var age *repository.Freshness
	err = f.WithOneCluster(ctx, a, location, &f.cluster, func() (err error) {
		age, err = repository.Age(ctx, repo.Store, f.cluster, time.Duration(f.limit), time.Duration(f.verifiedLimit), a.Now())
		return err
	})
	if age == nil {
		return f.unknown(err)
	}
	err = f.withForeign(ctx, a, repo, age, judgeAge(judgeLoss(err, repo.Location)))
	sources.WarnOfHidden(ctx, a, repo.Store, f.cluster, age.Newest == "")
	if isOfJob && errors.Is(err, repository.ErrTooOld) {
		err = hint.Append(err, "the limit of the newest backup is "+scheduler.MaxAgeVariable+" in "+scheduler.VariablesFile+"; --max overrides it")
	}
	for _, note := range age.Notes {
		a.Warn("%s", note)
	}
	if f.metricsFile != "" {
		err = errors.Join(err, metricsfile.Write(f.metricsFile, ageMetrics(age)))
	}
	return errors.Join(a.Print(ageResult(age)), err)
}

// takeLimitOfJob replaces the default limit with that of the job that fills the repository, and reports whether there is one.
func (f *ageFlags) takeLimitOfJob(a *app.App, location string) bool {
	var ofJob flagvalue.Duration
	if text := sources.JobLimit(a, location); f.FlagSet.Changed("max") || text == "" || ofJob.Set(text) != nil {
		return false
	}
	f.limit = ofJob
	return true
}

// judgeAge turns the verdict on an age into an exit code.
func judgeAge(err error) error {
	switch {
	case errors.Is(err, repository.ErrTooOld):
		return cli.Verdict(hint.With(err, "check the jobs that run snapshot save and snapshot verify"))
	case errors.Is(err, repository.ErrClock):
		return cli.CannotTell(hint.With(err, "synchronize the clocks with NTP, then save a new backup"))
	case errors.Is(err, repository.ErrUnread):
		return cli.CannotTell(hint.With(err, "check that the directory or bucket is readable, then rerun"))
	}
	return sources.Unreachable(err)
}

// judgeLoss turns lost data or a destroyed value into a verdict with the next steps. location is the repository as the user has named it.
// It returns other errors as they are.
func judgeLoss(err error, location string) error {
	if loss, found := errors.AsType[repository.Loss](err); found {
		return cli.Verdict(hint.With(err, "%s", loss.Advice(store.WithSlash(location))))
	}
	if e, found := errors.AsType[*repository.DestroyedError](err); found {
		return cli.Verdict(hint.With(err, "%s", e.Advice(e.IntactIn(store.WithSlash(location)))))
	}
	if errors.Is(err, repository.ErrUnchecked) {
		return cli.CannotTell(err)
	}
	return err
}

func ageMetrics(f *repository.Freshness) []metricsfile.Gauge {
	ok := 0.0
	if f.OK {
		ok = 1
	}
	gauges := []metricsfile.Gauge{metricsfile.One("etcdkit_backup_fresh", "1 if the newest backups are recent enough, else 0.", ok)}
	if f.AgeSeconds != nil {
		gauges = append(gauges, metricsfile.One("etcdkit_backup_age_seconds", "Age of the newest good backup.", *f.AgeSeconds))
	}
	if f.VerifiedAgeSeconds != nil {
		gauges = append(gauges, metricsfile.One("etcdkit_backup_verified_age_seconds", "Age of the newest verified backup.", *f.VerifiedAgeSeconds))
	}
	return gauges
}

// ageFleet shows the ages of the backups of several clusters. Each has its own repository.
func ageFleet() app.Fleet {
	return app.Fleet{
		Routine: func([]string) bool { return true },
		Header:  []string{"age", "verified", "newest"},
		Rows: func(result []byte) ([][]string, error) {
			var f repository.Freshness
			if err := json.Unmarshal(result, &f); err != nil {
				return nil, err
			}
			age := func(seconds *float64) string {
				if seconds == nil {
					return "-"
				}
				return output.Duration(time.Duration(*seconds * float64(time.Second)).Truncate(time.Second))
			}
			return [][]string{{age(f.AgeSeconds), age(f.VerifiedAgeSeconds), cmp.Or(f.Newest, "none")}}, nil
		},
		Check: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && !strings.Contains(args[0], app.ContextVariable) {
				return hint.With(fmt.Errorf("all contexts would use the repository %s", args[0]), "add %s to REPO, for example: @%s", app.ContextVariable, app.ContextVariable)
			}
			return app.CheckFleet(cmd, args)
		},
		Optional: []string{"newest"},
	}
}

// writeAgeVerdict writes the verdict of a check that has passed.
func writeAgeVerdict(w io.Writer, f *repository.Freshness) {
	within := "the newest backup is within the limit of " + output.Seconds(f.MaxSeconds)
	if len(f.Notes) > 0 {
		output.Lead(w, 2, output.Warning, "WARNING: ", within+", but see above")
		return
	}
	output.Lead(w, 2, output.Good, "OK: ", within)
}

func ageResult(f *repository.Freshness) output.Result {
	rows := func() [][]string {
		line := func(what, name string, at time.Time, age *float64) []string {
			name = output.Printable(name) // another tool may have chosen it
			switch {
			case name == "":
				return []string{what, "none", "", ""}
			case age == nil:
				return []string{what, name, output.Time(at), "unknown"}
			}
			return []string{what, name, output.Time(at), output.Elapsed(time.Duration(*age * float64(time.Second)))}
		}
		return [][]string{line("newest", f.Newest, f.NewestAt, f.AgeSeconds), line("verified", f.Verified, f.VerifiedAt, f.VerifiedAgeSeconds)}
	}
	return output.Result{
		JSON:    f,
		Routine: f.OK,
		Simple: func(w io.Writer) {
			if f.OK && f.MaxSeconds > 0 && output.IsScreen(w) {
				writeAgeVerdict(w, f)
			}
			for i, row := range rows() {
				if output.IsScreen(w) && sources.IsBackup(row[1]) {
					row[1] = "ID " + repository.ShortID(row[1])
				}
				if i == 0 && f.LogRevision > 0 { // the newest backup is as old as the end of the log
					output.Text(w, 2, fmt.Sprintf("archive: complete up to %s ago, %s", row[3], changelog.Dated(f.LogRevision, f.LogMark)))
					output.Text(w, 2, fmt.Sprintf("newest backup: %s, which the archive continues", row[1]))
					continue
				}
				if row[3] == "" {
					fmt.Fprintf(w, "%s backup: none\n", row[0])
					continue
				}
				if row[3] == "unknown" {
					output.Text(w, 2, fmt.Sprintf("%s backup: unknown age, %s (%s)", row[0], row[1], row[2]))
					continue
				}
				output.Text(w, 2, fmt.Sprintf("%s backup: %s old, %s (%s)", row[0], row[3], row[1], row[2]))
			}
		},
		Optional: []string{"time"},
		Table:    func() ([]string, [][]string) { return []string{"backup", "name", "time", "age"}, rows() },
	}
}
