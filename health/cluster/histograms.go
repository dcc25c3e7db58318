package cluster

import (
	"cmp"
	"maps"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// Histogram returns the histogram with this name, for one peer if peer is set.
func (s Samples) Histogram(name, peer string) *dto.Histogram {
	for _, m := range s[name].GetMetric() {
		if peer == "" || metricLabel(m, "To") == peer {
			return m.GetHistogram()
		}
	}
	return nil
}

func timing(first, second *dto.Histogram) *Timing {
	if second == nil {
		return nil
	}
	total := Cumulative(second)
	sample := maps.Clone(total)
	for bound, n := range Cumulative(first) {
		if n > sample[bound] { // the server restarted between the readings
			sample = maps.Clone(total)
			break
		}
		sample[bound] -= n
	}
	t := &Timing{TotalCount: second.GetSampleCount()}
	t.TotalP99Seconds = quantile(0.99, total, t.TotalCount)
	t.SampleCount = t.TotalCount
	if n := first.GetSampleCount(); n <= t.TotalCount {
		t.SampleCount -= n
	}
	t.SampleP99Seconds = quantile(0.99, sample, t.SampleCount)
	return t
}

// Cumulative returns the number of events up to each bound of a histogram.
func Cumulative(h *dto.Histogram) map[float64]uint64 {
	buckets := map[float64]uint64{}
	for _, b := range h.GetBucket() {
		buckets[b.GetUpperBound()] = b.GetCumulativeCount()
	}
	return buckets
}

// Median estimates the median, or returns 0 without events. Each bucket is as wide as all before it, so
// the estimate can be too high by half; the mean, which is exact, limits it.
func Median(h *dto.Histogram) float64 {
	n := h.GetSampleCount()
	if n == 0 {
		return 0
	}
	return min(*quantile(0.5, Cumulative(h), n), h.GetSampleSum()/float64(n))
}

// quantile interpolates inside the bucket that contains q, like PromQL. Above the last finite
// bound it returns that bound.
func quantile(q float64, buckets map[float64]uint64, n uint64) *float64 {
	if n == 0 {
		return nil
	}
	rank := q * float64(n)
	lower, below := 0.0, uint64(0)
	for _, upper := range slices.Sorted(maps.Keys(buckets)) {
		c := buckets[upper]
		if upper > 1e9 { // +Inf
			break
		}
		if float64(c) >= rank && c > below {
			v := lower + (upper-lower)*(rank-float64(below))/float64(c-below)
			return &v
		}
		lower, below = upper, c
	}
	return &lower
}

// Timings returns the timing of a histogram since an earlier page, for each value of a label.
func (s Samples) Timings(earlier Samples, name, by string) map[string]Timing {
	first, all := earlier.histograms(name, by), map[string]Timing{}
	for value, h := range s.histograms(name, by) {
		all[value] = *timing(first[value], h)
	}
	return all
}

// Slower returns the number of events in a histogram that took longer than so many seconds, for
// each value of a label. The limit is the next bound of the histogram.
func (s Samples) Slower(name, by string, seconds float64) map[string]uint64 {
	all := map[string]uint64{}
	for value, h := range s.histograms(name, by) {
		for _, b := range h.GetBucket() { // sorted by bound
			if b.GetUpperBound() >= seconds {
				all[value] = h.GetSampleCount() - min(h.GetSampleCount(), b.GetCumulativeCount())
				break
			}
		}
	}
	return all
}

// histograms returns the sums of the histograms with this name, for each value of a label.
func (s Samples) histograms(name, by string) map[string]*dto.Histogram {
	all := map[string]*dto.Histogram{}
	for _, m := range s[name].GetMetric() {
		value := metricLabel(m, by)
		all[value] = sum(all[value], m.GetHistogram())
	}
	return all
}

// sum adds two histograms of one metric, which have the same buckets.
func sum(a, b *dto.Histogram) *dto.Histogram {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	count := a.GetSampleCount() + b.GetSampleCount()
	total := &dto.Histogram{SampleCount: &count}
	below := Cumulative(b)
	for _, bucket := range a.GetBucket() {
		bound, n := bucket.GetUpperBound(), bucket.GetCumulativeCount()+below[bucket.GetUpperBound()]
		total.Bucket = append(total.Bucket, &dto.Bucket{UpperBound: &bound, CumulativeCount: &n})
	}
	slices.SortStableFunc(total.Bucket, func(x, y *dto.Bucket) int { return cmp.Compare(x.GetUpperBound(), y.GetUpperBound()) })
	return total
}
