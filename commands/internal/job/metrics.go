package job

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/secrets"
)

const (
	// nameLabel is not "job", which Prometheus sets itself.
	nameLabel         = "job_name"
	metricLastSuccess = "etcdkit_job_last_success_timestamp_seconds"
)

// BackupMetricsToKeep returns the metrics of the last successful save, which a failed one keeps.
func BackupMetricsToKeep() []string {
	return []string{
		"etcdkit_backup_last_success_timestamp_seconds", "etcdkit_backup_size_bytes", "etcdkit_backup_stored_bytes",
		"etcdkit_backup_revision", "etcdkit_backup_quorum",
	}
}

// writeMetrics publishes the metrics of a run, with those of its command. The latter have a label only for further
// jobs, so the series of the first job are those of earlier releases.
func (d Directory) writeMetrics(s settings, run record) error {
	j := d.job(s.name)
	path, name := d.Machine.MetricsFile(j), d.Machine.Label(j)
	gauges := metricsfile.Read(d.stateOf(s.name).commandMetrics())
	if gauges == nil {
		gauges = asFailed(metricsfile.Read(path))
	}
	if !backupjob.IsReserved(d.Machine.ID(j)) {
		metricsfile.Label(gauges, nameLabel, name)
	}
	own := run.metrics()
	metricsfile.Label(own, nameLabel, name)
	metricsfile.Label(own, "kind", string(run.Kind))
	gauges = append(gauges, own...)
	keep := append(BackupMetricsToKeep(), secrets.MetricLastSuccess, metricLastSuccess)
	err := metricsfile.Write(path, gauges, keep...)
	if second := s.values.First(jobfile.KeyMetricsFile); second != "" {
		err = errors.Join(err, metricsfile.Write(second, gauges, keep...))
	}
	return err
}

// asFailed turns the metrics of an earlier run into those of a command that did not start or did not end.
func asFailed(earlier []metricsfile.Gauge) []metricsfile.Gauge {
	gauges := slices.DeleteFunc(earlier, func(g metricsfile.Gauge) bool { return strings.HasPrefix(g.Name, "etcdkit_job_") })
	for _, g := range gauges {
		for i, sample := range g.Samples {
			switch {
			case sample.Labels["verdict"] == "unknown":
				g.Samples[i].Value = 1
			case slices.Contains([]string{"etcdkit_backup_success", "etcdkit_backup_fresh", "etcdkit_secrets_success", "etcdkit_health_verdict"}, g.Name):
				g.Samples[i].Value = 0
			}
		}
	}
	return gauges
}

func (r record) metrics() []metricsfile.Gauge {
	gauges := []metricsfile.Gauge{
		metricsfile.One("etcdkit_job_last_run_timestamp_seconds", "Time at which the last run ended.", float64(r.End.Unix())),
		metricsfile.One("etcdkit_job_duration_seconds", "Duration of the last run.", r.End.Sub(r.Start).Seconds()),
	}
	if interval := r.Schedule.Interval(); interval > 0 {
		gauges = append(gauges, metricsfile.One("etcdkit_job_interval_seconds", "Time between two scheduled runs.", interval.Seconds()))
	}
	if r.Ping != nil {
		delivered := 0.0
		if r.Ping.Error == "" {
			delivered = 1
		}
		gauges = append(gauges, metricsfile.One("etcdkit_job_ping_success", "1 if the ping of the last run was delivered, else 0.", delivered))
	}
	success := 0.0
	if r.Error == "" {
		success = 1
		gauges = append(gauges, metricsfile.One(metricLastSuccess, "Time at which the last successful run ended.", float64(r.End.Unix())))
	}
	return append(gauges, metricsfile.One("etcdkit_job_success", "1 if the last run succeeded, else 0.", success))
}
