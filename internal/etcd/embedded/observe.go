package embedded

import (
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/etcdkit/etcdkit/internal/latemetrics"
)

// The histograms in which the members of this process record how long the disk takes.
const (
	WALSyncs = "etcd_disk_wal_fsync_duration_seconds"
	Commits  = "etcd_disk_backend_commit_duration_seconds"
)

// Timings reads single times from one of etcd's histograms. Its buckets start at 1 ms and double,
// which is too coarse, but its sum grows by the exact time of each operation.
type Timings struct {
	histogram prometheus.Histogram
	mu        sync.Mutex
	count     uint64
	sum       float64
}

// Observe begins to read the histogram called name.
func Observe(name string) (*Timings, error) {
	t := &Timings{histogram: latemetrics.Histogram(name)}
	if t.histogram == nil {
		return nil, fmt.Errorf("etcd has no histogram %s", name)
	}
	t.Poll(func(time.Duration) {})
	return t, nil
}

// Poll calls each with the time of every operation since the last poll, one call at a time. Operations
// that end between two polls all get their mean time, so the caller polls after each request.
func (t *Timings) Poll(each func(time.Duration)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var m dto.Metric
	_ = t.histogram.Write(&m) // never fails
	count, sum := m.GetHistogram().GetSampleCount(), m.GetHistogram().GetSampleSum()
	for range count - t.count {
		each(time.Duration((sum - t.sum) / float64(count-t.count) * float64(time.Second)))
	}
	t.count, t.sum = count, sum
}
