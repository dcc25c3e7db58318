package verdict

import (
	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// hasSlowSyncs reports whether a small sample shows that the disk of a member is slow.
func (j *judge) hasSlowSyncs(m cluster.Member) bool {
	return j.opts.SlowSyncs != "" && m.Metrics.HasFewSyncs(j.limits) && m.Metrics.SlowSyncs(j.limits) >= cluster.EnoughSlowSyncs
}

// reportSlowSyncs reports a member for which hasSlowSyncs is true.
func (j *judge) reportSlowSyncs(m cluster.Member) {
	syncs := m.Metrics.WALFsync.SampleCount
	seconds := m.Metrics.Last.Histogram(cluster.MetricFsync, "").GetSampleSum() - m.Metrics.First.Histogram(cluster.MetricFsync, "").GetSampleSum()
	j.find(j.opts.SlowSyncs, m.Label(), problem.SlowSyncs, diskNext,
		"the disk is slow: %d WAL fsyncs within %s took %s on average, and at least %d took more than twice the limit of %s",
		syncs, output.Seconds(m.Metrics.SampleSeconds), output.Seconds(seconds/float64(syncs)), m.Metrics.SlowSyncs(j.limits), output.Duration(j.limits.Fsync))
}
