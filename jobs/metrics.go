package jobs

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/secrets"
)

const (
	// nameLabel is not "job", which Prometheus sets itself.
	nameLabel         = "job_name"
	metricLastSuccess = "etcdkit_job_last_success_timestamp_seconds"
	metricInstalled   = "etcdkit_job_installed_timestamp_seconds"
)

// BackupMetricsToKeep returns the metrics of the last successful save, which a failed one keeps.
func BackupMetricsToKeep() []string {
	return []string{
		"etcdkit_backup_last_success_timestamp_seconds", "etcdkit_backup_size_bytes", "etcdkit_backup_stored_bytes",
		"etcdkit_backup_revision", "etcdkit_backup_quorum",
	}
}

// writeMetrics publishes the metrics of a run, with those of its command. The latter have a label only for further
// jobs, because the alerts of users select the series of the first job by their labels.
func (d Directory) writeMetrics(s jobSettings, run record) error {
	j := d.job(s.name)
	gauges := metricsfile.Read(d.stateOf(s.name).commandMetrics())
	if gauges == nil {
		gauges = asFailed(metricsfile.Read(d.Machine.MetricsFile(j)))
	}
	if !scheduler.IsReserved(d.Machine.ID(j)) {
		metricsfile.Label(gauges, nameLabel, d.Machine.Label(j))
	}
	gauges = append(gauges, d.jobMetrics(s.name, run.Kind, run.Schedule, run.metrics()...)...)
	keep := append(BackupMetricsToKeep(), secrets.MetricLastSuccess, metricLastSuccess)
	var err error
	for _, path := range d.metricsFiles(s) {
		err = errors.Join(err, metricsfile.Write(path, gauges, keep...))
	}
	return err
}

func (d Directory) metricsFiles(s jobSettings) []string {
	return append([]string{d.Machine.MetricsFile(d.job(s.name))}, s.values[jobfile.KeyMetricsFile]...)
}

// jobMetrics adds the interval and the labels of a job to gauges.
func (d Directory) jobMetrics(name string, kind scheduler.Kind, schedule scheduler.Schedule, gauges ...metricsfile.Gauge) []metricsfile.Gauge {
	if interval := schedule.LongestGap(); interval > 0 {
		gauges = append(gauges, metricsfile.One("etcdkit_job_interval_seconds", "Longest time between two scheduled runs.", interval.Seconds()))
	}
	metricsfile.Label(gauges, nameLabel, d.Machine.Label(d.job(name)))
	metricsfile.Label(gauges, "kind", string(kind))
	return gauges
}

// announce writes the metrics of a job that has not run yet. The operator can then link its file, and an alert notices
// if the first run never comes.
func (in *Installation) announce() error {
	if !in.IsToRun() {
		return nil
	}
	s, err := in.wantedSettings()
	if err != nil {
		return err
	}
	installed := metricsfile.One(metricInstalled, "Time at which a job that has not run yet was installed.", float64(in.d.Now().Unix()))
	gauges := in.d.jobMetrics(s.name, s.kind, s.schedule, installed)
	for _, path := range in.d.metricsFiles(s) {
		_, missing := os.Lstat(path)
		awaitsFirstRun := slices.ContainsFunc(metricsfile.Read(path), func(g metricsfile.Gauge) bool { return g.Name == metricInstalled })
		if missing != nil || (awaitsFirstRun && in.IsChanged()) {
			err = errors.Join(err, in.d.stateOf(s.name).makeDirectory(), metricsfile.Write(path, gauges))
		}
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
