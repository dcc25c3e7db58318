package health

import (
	"cmp"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// ByLabel returns the sums of a counter or gauge for each value of a label.
func (s Samples) ByLabel(name, by string) map[string]float64 {
	sums := map[string]float64{}
	for _, m := range s[name].GetMetric() {
		sums[metricLabel(m, by)] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
	}
	return sums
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
	below := cumulative(b)
	for _, bucket := range a.GetBucket() {
		bound, n := bucket.GetUpperBound(), bucket.GetCumulativeCount()+below[bucket.GetUpperBound()]
		total.Bucket = append(total.Bucket, &dto.Bucket{UpperBound: &bound, CumulativeCount: &n})
	}
	slices.SortStableFunc(total.Bucket, func(x, y *dto.Bucket) int { return cmp.Compare(x.GetUpperBound(), y.GetUpperBound()) })
	return total
}
