package snapshot

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/settings"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/jobs"
	"github.com/etcdkit/etcdkit/snapshot"
)

// monitoring reports the outcome of a run to a monitoring system.
type monitoring struct {
	metricsFile string
	pingURL     string
}

func (t *monitoring) bind(fs *pflag.FlagSet) {
	fs.StringVar(&t.metricsFile, "metrics-file", "", "write the outcome to this file, also after failures, for the Prometheus textfile collector")
	fs.StringVar(&t.pingURL, "ping-url", "", "URL to call after success, or with /fail appended after failure; use env:NAME or file:PATH to keep it secret")
}

func (t *monitoring) isMonitored() bool { return t.metricsFile != "" || t.pingURL != "" }

// outcome is the result of a save.
type outcome struct {
	snapshot.Outcome
	lockedUntil time.Time // zero without a lock
	compression string
	target      sources.Target
	unusual     string // see destination.check
	counts      bool   // the run has done all its work, even if it fails for lost data
}

// report writes the metrics file and calls the ping URL. Both report success only if the result, and so the exit code,
// does. It joins an error of the metrics file to err, and prints an error of the ping as a warning.
func (t *monitoring) report(ctx context.Context, a *app.App, o outcome, start time.Time, err error) error {
	if t.metricsFile != "" {
		gauges := backupMetrics(o, start, a.Now(), err == nil)
		err = errors.Join(err, metricsfile.Write(t.metricsFile, gauges, jobs.BackupMetricsToKeep()...))
	}
	if t.pingURL != "" {
		read := func(reference string) (string, error) { return settings.Reference(reference, a.Env) }
		if pingErr := jobs.Ping(ctx, read, t.pingURL, err == nil); pingErr != nil {
			a.Warn("ping failed: %v", pingErr)
		}
	}
	return err
}

func backupMetrics(o outcome, start, end time.Time, ok bool) []metricsfile.Gauge {
	success := 0.0
	if ok {
		success = 1
	}
	gauges := []metricsfile.Gauge{
		metricsfile.One("etcdkit_backup_success", "1 if the last run succeeded, else 0.", success),
		metricsfile.One("etcdkit_backup_last_run_timestamp_seconds", "Time at which the last run ended.", float64(end.Unix())),
		metricsfile.One("etcdkit_backup_duration_seconds", "Duration of the last run.", end.Sub(start).Seconds()),
	}
	if o.Saved == nil || o.Manifest == nil {
		return gauges
	}
	m, quorum := o.Manifest, 0.0
	if m.Quorum {
		quorum = 1
	}
	gauges = append(gauges, metricsfile.One("etcdkit_backup_quorum", "1 if the last backup was taken from a member with quorum, else 0.", quorum))
	if member := o.DamagedMember(); member != "" {
		gauges = append(gauges, metricsfile.Gauge{
			Name: "etcdkit_backup_member_intact", Help: "0 for a member in which the last run found a destroyed value that another member has intact.",
			Samples: []metricsfile.Sample{{Labels: map[string]string{"member": member}}},
		})
	}
	if !o.counts {
		return gauges
	}
	return append(gauges,
		metricsfile.One("etcdkit_backup_last_success_timestamp_seconds", "Time at which the last run ended that succeeded, or only reported lost data.", float64(end.Unix())),
		metricsfile.One("etcdkit_backup_size_bytes", "Size of the last backup before compression.", float64(m.SnapshotBytes)),
		metricsfile.One("etcdkit_backup_stored_bytes", "Size of the last backup in storage.", float64(m.StoredBytes)),
		metricsfile.One("etcdkit_backup_revision", "Lowest revision that the last backup can have.", float64(max(m.Revision, m.RevisionBefore))))
}
