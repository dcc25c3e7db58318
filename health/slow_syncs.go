package health

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// A member syncs its WAL one write after the other, so the slower its disk is, the fewer syncs fit into a sample. This file
// judges a sample that has too few for a percentile. It leaves out backend commits, which also wait for locks and the CPU.

// enoughSlowSyncs is the number of slow syncs that shows a slow disk. A good disk has a single one now and then.
const enoughSlowSyncs = 3

// slowSync returns the time above which a single sync is slow.
func (l Limits) slowSync() time.Duration { return 2 * l.Fsync }

// slowSyncs returns how many syncs of the sample were certainly slow.
func (m *Metrics) slowSyncs(l Limits) uint64 {
	return countAbove(m.First.histogram(metricFsync, ""), m.Last.histogram(metricFsync, ""), l.slowSync().Seconds())
}

// hasFewSyncs reports whether the sample is too small for a percentile. m can be nil.
func (m *Metrics) hasFewSyncs(l Limits) bool {
	return m != nil && m.WALFsync != nil && m.WALFsync.SampleCount < l.SampleCount
}

// countAbove returns a lower bound for the number of events between two readings that took longer than a limit in seconds.
//
// The limit usually lies inside a bucket: etcd has one for all syncs from 16 to 32 ms. The sum of all events then decides. It
// is compared with the largest sum that is possible if no event of that bucket exceeds the limit.
func countAbove(first, last *dto.Histogram, limit float64) uint64 {
	if last.GetSampleCount() <= first.GetSampleCount() {
		return 0
	}
	before, after := cumulative(first), cumulative(last)
	before[math.Inf(1)], after[math.Inf(1)] = first.GetSampleCount(), last.GetSampleCount()
	excess := last.GetSampleSum() - first.GetSampleSum()
	var above, undecided, counted uint64
	var lower, excessOfOne float64
	for _, upper := range slices.Sorted(maps.Keys(after)) {
		if after[upper] < before[upper]+counted { // the server restarted between the readings
			return 0
		}
		events := after[upper] - before[upper] - counted
		switch {
		case events == 0:
		case upper <= limit:
			excess -= float64(events) * upper
		case lower < limit:
			undecided, excessOfOne = events, upper-limit
			excess -= float64(events) * limit
		default:
			above += events
			excess -= float64(events) * upper
		}
		lower, counted = upper, counted+events
	}
	if undecided == 0 || excess <= 0 {
		return above
	}
	return above + min(undecided, uint64(math.Ceil(excess/excessOfOne)))
}

// extendSample continues a small sample that has a slow sync, until it shows a slow disk or reaches opts.MaxSample. If the disk
// turns out to be well, it returns the short sample: the long one may be just large enough for that one sync to be its p99.
func (p *probe) extendSample(ctx context.Context, doors Doors, opts Options, short *Metrics) *Metrics {
	limits := opts.Limits.orDefaults()
	if opts.Sample <= 0 || !short.hasFewSyncs(limits) || short.slowSyncs(limits) == 0 {
		return short
	}
	began := short.ReadAt.Add(-time.Duration(short.SampleSeconds * float64(time.Second)))
	long := short
	for long.slowSyncs(limits) < enoughSlowSyncs {
		left := opts.MaxSample - time.Since(began)
		if left <= 0 || sleep.For(ctx, min(left, opts.Sample)) != nil {
			return short
		}
		page, readAt, err := p.readDatedPage(ctx, doors, opts)
		if err != nil || p.isForeign(page) {
			return short
		}
		long = measure(short.First, page, readAt.Sub(began))
		long.First, long.Last, long.ReadAt = short.First, page, readAt
	}
	return long
}

// hasSlowSyncs reports whether a small sample shows that the disk of a member is slow.
func (j *judge) hasSlowSyncs(m Member) bool {
	return j.opts.SlowSyncs != "" && m.Metrics.hasFewSyncs(j.limits) && m.Metrics.slowSyncs(j.limits) >= enoughSlowSyncs
}

// reportSlowSyncs reports a member for which hasSlowSyncs is true.
func (j *judge) reportSlowSyncs(m Member) {
	syncs := m.Metrics.WALFsync.SampleCount
	seconds := m.Metrics.Last.histogram(metricFsync, "").GetSampleSum() - m.Metrics.First.histogram(metricFsync, "").GetSampleSum()
	j.find(j.opts.SlowSyncs, m.Label(), problem.SlowSyncs, diskNext,
		"the disk is slow: %d WAL fsyncs within %s took %s on average, and at least %d took more than twice the limit of %s",
		syncs, output.Seconds(m.Metrics.SampleSeconds), output.Seconds(seconds/float64(syncs)), m.Metrics.slowSyncs(j.limits), output.Duration(j.limits.Fsync))
}
