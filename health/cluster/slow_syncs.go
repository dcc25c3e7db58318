package cluster

import (
	"maps"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// A member syncs its WAL one write after the other, so the slower its disk is, the fewer syncs fit into a sample. This file
// counts the slow ones in a sample that has too few for a percentile. It leaves out backend commits, which also wait for locks and the CPU.

// EnoughSlowSyncs is the number of slow syncs that shows a slow disk. A good disk has a single one now and then.
const EnoughSlowSyncs = 3

// slowSync returns the time above which a single sync is slow.
func (l Limits) slowSync() time.Duration { return 2 * l.Fsync }

// SlowSyncs returns how many syncs of the sample were certainly slow.
func (m *Metrics) SlowSyncs(l Limits) uint64 {
	return countAbove(m.First.Histogram(MetricFsync, ""), m.Last.Histogram(MetricFsync, ""), l.slowSync().Seconds())
}

// HasFewSyncs reports whether the sample is too small for a percentile. m can be nil.
func (m *Metrics) HasFewSyncs(l Limits) bool {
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
	before, after := Cumulative(first), Cumulative(last)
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
