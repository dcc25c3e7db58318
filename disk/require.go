package disk

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
)

// Metric is a measured number that can have a limit.
type Metric string

// The metrics. Times are of one fdatasync.
const (
	P50       Metric = "p50"
	P90       Metric = "p90"
	P95       Metric = "p95"
	P99       Metric = "p99"
	P999      Metric = "p99.9"
	Max       Metric = "max"
	Mean      Metric = "mean"
	IOPS      Metric = "iops"  // writes with their sync in a second
	WriteRate Metric = "write" // bytes written in a second, in large blocks
	ReadRate  Metric = "read"  // bytes read back in a second
	// Stalls is the number of syncs that took more than a second. No requirement can name it.
	Stalls Metric = "stalls"
)

// Requirement is a limit: latencies must be below it, rates must reach it.
type Requirement struct {
	Metric Metric  `json:"metric"`
	Limit  float64 `json:"limit"` // seconds, operations or bytes in a second
}

// Requirements are limits that must all be met.
type Requirements []Requirement

// ParseRequirements reads "p99=10ms,iops=500,write=100MB".
func ParseRequirements(s string) (Requirements, error) {
	var all Requirements
	for item := range strings.SplitSeq(s, ",") {
		name, limit, ok := strings.Cut(strings.TrimSpace(item), "=")
		if !ok {
			return nil, fmt.Errorf("%w: invalid limit %q: want METRIC=VALUE, such as p99=10ms", ErrOptions, item)
		}
		metric, ok := metricNamed(strings.ToLower(strings.TrimSpace(name)))
		if !ok {
			return nil, fmt.Errorf("%w: unknown metric %q; known: %s", ErrOptions, name, metricNames)
		}
		value, err := metric.parse(strings.TrimSpace(limit))
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", ErrOptions, metric, err)
		}
		all = append(all, Requirement{metric, value})
	}
	return all, nil
}

const metricNames = "p50, p90, p95, p99, p99.9, max, mean, iops, write, read"

// MetricNames returns the metrics that a requirement can limit.
func MetricNames() []string { return strings.Split(metricNames, ", ") }

func metricNamed(name string) (Metric, bool) {
	if name == "p999" {
		return P999, true
	}
	for known := range strings.SplitSeq(metricNames, ", ") {
		if name == known {
			return Metric(name), true
		}
	}
	return "", false
}

func (m Metric) isLatency() bool { return m != IOPS && m != Stalls && !m.isRate() }
func (m Metric) isRate() bool    { return m == WriteRate || m == ReadRate }

func (m Metric) isLowerBetter() bool { return m.isLatency() || m == Stalls }

func (m Metric) parse(s string) (float64, error) {
	switch {
	case m.isLatency():
		d, err := duration.Parse(s)
		if err != nil || d <= 0 {
			return 0, fmt.Errorf("invalid time %q: want a positive number with a unit, such as 10ms", s)
		}
		return d.Seconds(), nil
	case m.isRate():
		n, err := humanize.ParseBytes(strings.TrimSuffix(s, "/s"))
		if err != nil || n == 0 {
			return 0, fmt.Errorf("invalid rate %q: want bytes per second, such as 100MB", s)
		}
		return float64(n), nil
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil || !(n > 0) || math.IsInf(n, 0) {
		return 0, fmt.Errorf("invalid number %q: want a positive number, such as 500", s)
	}
	return n, nil
}

// Format formats a value of the metric: "3.12 ms", "1,234", "98 MB/s".
func (m Metric) Format(v float64) string {
	switch {
	case m.isLatency():
		return FormatSeconds(v)
	case m.isRate():
		return humanize.Bytes(uint64(v)) + "/s"
	}
	return humanize.Commaf(math.Round(v))
}

// FormatSeconds formats a time with three significant digits.
func FormatSeconds(s float64) string {
	switch {
	case s >= 1:
		return digits3(s) + " s"
	case s >= 1e-3:
		return digits3(s*1e3) + " ms"
	}
	return digits3(s*1e6) + " µs"
}

func digits3(v float64) string {
	switch {
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 2, 64)
}

func (r Requirement) metBy(got float64) bool {
	if r.Metric.isLowerBetter() {
		return got < r.Limit
	}
	return got >= r.Limit
}

// isWorse reports whether one value is farther from meeting the limit.
func (r Requirement) isWorse(got, other float64) bool {
	if r.Metric.isLowerBetter() {
		return got > other
	}
	return got < other
}

func (r Requirement) wording() string {
	if r.Metric.isLowerBetter() {
		return "below " + r.Metric.Format(r.Limit)
	}
	return "at least " + r.Metric.Format(r.Limit)
}

// refuseUnmeasured returns an error if the options require a metric that they do not measure.
func (o Options) refuseUnmeasured() error {
	for _, want := range o.Require {
		var obstacle string
		switch isRate := want.Metric.isRate(); {
		case !isRate && !o.Pattern.syncs():
			obstacle = "--pattern " + string(o.Pattern)
		case isRate && o.Gentle:
			obstacle = "--gentle"
		case isRate && o.SkipBandwidth && o.Pattern.syncs():
			obstacle = "--skip-bandwidth"
		default:
			continue
		}
		err := fmt.Errorf("%w: %s is required, but is not measured with %s", ErrCannotMeasure, want.Metric, obstacle)
		return hint.With(err, "remove %s from --require, or omit %s", want.Metric, obstacle)
	}
	return nil
}

// value returns the measured value of a metric.
func (r *Report) value(m Metric) (float64, bool) {
	synced := r.Fsync.Count > 0
	switch m {
	case Stalls:
		return float64(r.Stalls), synced
	case P50:
		return r.Fsync.P50Seconds, synced
	case P90:
		return r.Fsync.P90Seconds, synced
	case P95:
		return r.Fsync.P95Seconds, synced
	case P99:
		return r.Fsync.P99Seconds, synced
	case P999:
		return r.Fsync.P999Seconds, synced
	case Max:
		return r.Fsync.MaxSeconds, synced
	case Mean:
		return r.Fsync.MeanSeconds, synced
	case IOPS:
		return r.IOPS, synced
	case WriteRate:
		if r.Bandwidth != nil {
			return r.Bandwidth.WriteBytesPerSecond, true
		}
	case ReadRate:
		if r.Bandwidth != nil {
			return r.Bandwidth.ReadBytesPerSecond, r.Bandwidth.ReadBytesPerSecond > 0
		}
	}
	return 0, false
}
