package verdict

import (
	"slices"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
)

// hasSlowSyncs reports whether a small sample shows that the syncs of a member are slow.
func (j *judge) hasSlowSyncs(m cluster.Member) bool {
	return j.opts.SlowSyncs != "" && m.Metrics.HasFewSyncs(j.limits) && m.Metrics.SlowSyncs(j.limits) >= cluster.EnoughSlowSyncs
}

// reportSlowSyncs reports a member for which hasSlowSyncs is true.
func (j *judge) reportSlowSyncs(m cluster.Member) {
	syncs := m.Metrics.WALFsync.SampleCount
	seconds := m.Metrics.Last.Histogram(cluster.MetricFsync, "").GetSampleSum() - m.Metrics.First.Histogram(cluster.MetricFsync, "").GetSampleSum()
	j.find(j.opts.SlowSyncs, m.Label(), problem.SlowSyncs, diskNext,
		"syncs are slow: %d WAL fsyncs within %s took %s on average, and at least %d took more than twice the limit of %s",
		syncs, output.Seconds(m.Metrics.SampleSeconds), output.Seconds(seconds/float64(syncs)), m.Metrics.SlowSyncs(j.limits), output.Duration(j.limits.Fsync))
}

// hasSlowDisk reports whether the sample of any member has slow syncs or commits, which slow the others down, too.
func (j *judge) hasSlowDisk() bool {
	return slices.ContainsFunc(j.facts.Members, func(m cluster.Member) bool {
		return m.Reachable && m.Metrics != nil &&
			(j.hasSlowSyncs(m) || j.exceeds(m.Metrics.WALFsync, j.limits.Fsync) || j.exceeds(m.Metrics.BackendCommit, j.limits.Commit))
	})
}

// BlamesDiskOrCPU reports whether the advice of a problem leaves open which of the two is slow. Only a node can decide that.
func BlamesDiskOrCPU(p problem.Problem) bool { return p.Advice.String() == diskNext }
