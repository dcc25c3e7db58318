package cluster

import (
	"cmp"
	"time"
)

// Limits are the thresholds of the judgement. A zero field means that of DefaultLimits.
type Limits struct {
	Latency        time.Duration // median of linearizable reads
	Lag            uint64        // entries committed but not applied
	QuotaWarning   float64       // used share of the quota
	QuotaCritical  float64       // used share of the quota
	Fragmentation  float64       // unused share of the database file
	FragmentedSize int64         // minimum unused bytes for a warning
	CertExpiry     time.Duration // remaining validity
	Fsync          time.Duration // p99 of the sample
	Commit         time.Duration // p99 of the sample
	SampleCount    uint64        // minimum number of events in the sample
}

// Day is the unit in which the age of a history and the life of a certificate are shown.
const Day = 24 * time.Hour

// NearlyFull is the used share of the quota from which a member needs more space.
const NearlyFull = 0.8

// DefaultLimits returns the thresholds that apply unless an option changes them.
func DefaultLimits() Limits {
	return Limits{
		Latency: 100 * time.Millisecond, Lag: 1000,
		QuotaWarning: NearlyFull, QuotaCritical: 0.95,
		Fragmentation: 0.5, FragmentedSize: 100 << 20,
		CertExpiry: 30 * Day,
		Fsync:      10 * time.Millisecond, Commit: 25 * time.Millisecond, SampleCount: 50,
	}
}

// OrDefaults returns the limits with the default in each field that is zero.
func (l Limits) OrDefaults() Limits {
	d := DefaultLimits()
	l.Latency = cmp.Or(l.Latency, d.Latency)
	l.Lag = cmp.Or(l.Lag, d.Lag)
	l.QuotaWarning = cmp.Or(l.QuotaWarning, d.QuotaWarning)
	l.QuotaCritical = cmp.Or(l.QuotaCritical, d.QuotaCritical)
	l.Fragmentation = cmp.Or(l.Fragmentation, d.Fragmentation)
	l.FragmentedSize = cmp.Or(l.FragmentedSize, d.FragmentedSize)
	l.CertExpiry = cmp.Or(l.CertExpiry, d.CertExpiry)
	l.Fsync = cmp.Or(l.Fsync, d.Fsync)
	l.Commit = cmp.Or(l.Commit, d.Commit)
	l.SampleCount = cmp.Or(l.SampleCount, d.SampleCount)
	return l
}
