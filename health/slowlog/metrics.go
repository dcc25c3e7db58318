package slowlog

import "github.com/etcdkit/etcdkit/health/cluster"

// Histogram counts the slow operations of a member since its start. It can support a cause, but does not date it.
type Histogram struct {
	Name         string  `json:"name"` // syncs, commits or round trips
	Count        uint64  `json:"count"`
	Slow         uint64  `json:"slow"` // those above the limit
	LimitSeconds float64 `json:"limitSeconds"`
	Supports     Cause   `json:"supports"` // disk or network if at least three and more than 1 in 100 were slow, or ""
}

// HistogramsOf reads the metrics of a member. Each limit is the first bucket above what etcd recommends for the 99th
// percentile.
func HistogramsOf(page cluster.Samples) (all []Histogram) {
	for _, kind := range []struct {
		name, metric string
		limit        float64
		cause        Cause
	}{
		{"syncs", "etcd_disk_wal_fsync_duration_seconds", 0.016, CauseDisk},
		{"commits", "etcd_disk_backend_commit_duration_seconds", 0.032, CauseDisk},
		{"round trips", "etcd_network_peer_round_trip_time_seconds", 0.0512, CauseNetwork},
	} {
		h := Histogram{Name: kind.name, LimitSeconds: kind.limit}
		for _, series := range page[kind.metric].GetMetric() { // one for each peer
			var fast uint64
			for _, bucket := range series.GetHistogram().GetBucket() {
				if bucket.GetUpperBound() <= kind.limit {
					fast = max(fast, bucket.GetCumulativeCount())
				}
			}
			count := series.GetHistogram().GetSampleCount()
			h.Count += count
			h.Slow += count - min(count, fast)
		}
		if h.Slow >= 3 && h.Slow > h.Count/100 {
			h.Supports = kind.cause
		}
		if h.Count > 0 {
			all = append(all, h)
		}
	}
	return all
}
