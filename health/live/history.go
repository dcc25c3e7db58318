package live

import (
	"math"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
)

// history is the course of one member during the last Window.
type history struct {
	points   []point
	begin    cluster.Samples    // what the counters had when the monitor started
	grows    time.Time          // since when the growth is measured: the last time that the file shrank or refused writes
	silent   *time.Time         // when the member stopped answering; nil if it answers
	status   *cluster.Status    // the last one; nil if the member has never returned one
	trips    map[string]float64 // the last p99 of the round trip to each peer, in seconds
	deducted tally              // requests of the monitor that were removed from the rates
}

type point struct {
	at            time.Time
	fsync, commit float64 // p99 in seconds, NaN without events
	inUse, quota  int64   // bytes; 0 if unknown
	size          int64   // of the file in bytes; 0 if unknown
}

func (h *history) add(at time.Time, m cluster.Member) {
	p := point{at: at, fsync: math.NaN(), commit: math.NaN()}
	if m.Metrics != nil {
		p.fsync, p.commit = p99(m.Metrics.WALFsync), p99(m.Metrics.BackendCommit)
		h.addTrips(m.Metrics.PeerRoundTrips)
		switch {
		case h.begin == nil:
			h.begin = m.Metrics.First
		case restarted(h.begin, m.Metrics.Last):
			h.begin = cluster.Samples{} // its counters began at 0
		}
	}
	if m.Status != nil {
		h.status = m.Status
		p.inUse, p.quota, p.size = m.Status.InUseBytes, m.Status.QuotaBytes, m.Status.SizeBytes
		if p.size < h.size() || refusesWrites(m) {
			h.grows = at
		}
	}
	if m.Reachable {
		h.silent = nil
	} else if h.silent == nil {
		h.silent = &at
	}
	old := 0
	for old < len(h.points) && at.Sub(h.points[old].at) > window {
		old++
	}
	h.points = append(h.points[old:], p)
}

// addTrips replaces h.trips, which earlier ticks still use. etcd measures a round trip only every 30 seconds.
func (h *history) addTrips(all []cluster.Trip) {
	last := map[string]float64{}
	for _, t := range all {
		if t.SampleP99Seconds != nil {
			last[t.To] = *t.SampleP99Seconds
		} else if before, ok := h.trips[t.To]; ok {
			last[t.To] = before
		}
	}
	h.trips = last
}

// size returns the last known size of the file, 0 if there is none.
func (h *history) size() int64 {
	for _, p := range slices.Backward(h.points) {
		if p.size > 0 {
			return p.size
		}
	}
	return 0
}

// refusesWrites reports whether the member knows of an alarm NOSPACE.
func refusesWrites(m cluster.Member) bool {
	return m.Status != nil && slices.ContainsFunc(m.Status.Alarms, func(a cluster.Alarm) bool { return a.Kind == cluster.AlarmNoSpace })
}

// restarted reports whether another process served the last page than the first one.
func restarted(first, last cluster.Samples) bool {
	const started = "process_start_time_seconds"
	return first.Value(started) != last.Value(started)
}

func p99(t *cluster.Timing) float64 {
	if t == nil || t.SampleP99Seconds == nil {
		return math.NaN()
	}
	return *t.SampleP99Seconds
}

// series returns one value of each point.
func (h *history) series(value func(point) float64) []float64 {
	all := make([]float64, len(h.points))
	for i, p := range h.points {
		all[i] = value(p)
	}
	return all
}

// Growth is how fast the data of a member grows. Its file grows only after the unused pages in it
// are full, so the space in use counts.
type Growth struct {
	BytesPerSecond float64  `json:"bytesPerSecond"`
	QuotaSeconds   *float64 `json:"quotaReachedInSeconds"` // at this growth; null if the data does not grow, without a quota, or beyond maxForecast
}

// minGrowthTime is the shortest time from which a growth is calculated.
const minGrowthTime = 10 * time.Second

// maxForecast limits a forecast to this multiple of the measured time: a day for a whole Window.
const maxForecast = float64(24 * time.Hour / window)

func (h *history) growth() (g Growth, measured bool) {
	var first *point
	for i := range h.points {
		if h.points[i].inUse > 0 && !h.points[i].at.Before(h.grows) {
			first = &h.points[i]
			break
		}
	}
	last := h.points[len(h.points)-1]
	if first == nil || last.inUse == 0 || last.at.Sub(first.at) < minGrowthTime {
		return g, false
	}
	g.BytesPerSecond = float64(last.inUse-first.inUse) / last.at.Sub(first.at).Seconds()
	if g.BytesPerSecond > 0 && last.quota > 0 {
		left := float64(max(0, last.quota-last.inUse)) / g.BytesPerSecond
		if left <= maxForecast*last.at.Sub(first.at).Seconds() {
			g.QuotaSeconds = &left
		}
	}
	return g, true
}

// sooner returns the growth that reaches its quota first, or else the faster one.
func (g Growth) sooner(other Growth) Growth {
	switch {
	case other.QuotaSeconds != nil && (g.QuotaSeconds == nil || *other.QuotaSeconds < *g.QuotaSeconds),
		g.QuotaSeconds == nil && math.Abs(other.BytesPerSecond) > math.Abs(g.BytesPerSecond):
		return other
	}
	return g
}
