package cluster

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/etcdkit/etcdkit/internal/metricsfile"
)

// Names of the metrics that are read. Slow applies exist since etcd 3.4, running
// defragmentations since etcd 3.5.
const (
	MetricFsync     = "etcd_disk_wal_fsync_duration_seconds"
	metricCommit    = "etcd_disk_backend_commit_duration_seconds"
	MetricPeerRTT   = "etcd_network_peer_round_trip_time_seconds"
	metricElections = "etcd_server_leader_changes_seen_total"
	metricSlow      = "etcd_server_slow_apply_total"
	metricFailed    = "etcd_server_proposals_failed_total"
	MetricServerID  = "etcd_server_id"
	metricQuota     = "etcd_server_quota_backend_bytes"
	MetricDefrag    = "etcd_disk_defrag_inflight"
	metricMemory    = "process_resident_memory_bytes"
	metricOpenFiles = "process_open_fds"
	metricFileLimit = "process_max_fds"
	metricStarted   = "grpc_server_started_total"
	metricHandled   = "grpc_server_handled_total"
)

// Samples is a metrics page, by the name of the metric.
type Samples map[string]*dto.MetricFamily

// ParseMetrics reads a metrics page in the text format of Prometheus.
func ParseMetrics(r io.Reader) (Samples, error) {
	families, err := metricsfile.Parse(r)
	if err != nil {
		return nil, fmt.Errorf("parse metrics: %w", err)
	}
	return families, nil
}

// Defragmenting reports whether the member is being defragmented.
func (s Samples) Defragmenting() bool { return s.Value(MetricDefrag) > 0 }

// Metrics is the result of two readings of a member's metrics.
type Metrics struct {
	SampleSeconds   float64 `json:"sampleSeconds"`
	WALFsync        *Timing `json:"walFsync"`
	BackendCommit   *Timing `json:"backendCommit"`
	PeerRoundTrips  []Trip  `json:"peerRoundTrips"`
	LeaderChanges   Count   `json:"leaderChanges"`
	SlowApplies     Count   `json:"slowApplies"`
	FailedProposals Count   `json:"failedProposals"`
	QuotaBytes      int64   `json:"quotaBytes"` // 0 if unknown
	Defragmenting   bool    `json:"defragmenting"`
	Snapshots       int     `json:"snapshotsServed"` // open streams
	MemoryBytes     int64   `json:"memoryBytes"`     // resident, with the mapped part of the database; 0 if unknown
	OpenFiles       int64   `json:"openFiles"`       // file descriptors, including connections; 0 if unknown
	OpenFilesLimit  int64   `json:"openFilesLimit"`  // 0 if unknown

	First  Samples   `json:"-"` // the page at the beginning of the sample
	Last   Samples   `json:"-"` // the page at its end
	ReadAt time.Time `json:"-"` // when Last was read
}

// Count is the number of events.
type Count struct {
	Sample float64 `json:"sample"` // between the two readings
	Total  float64 `json:"total"`  // since the server started
}

// Timing is the 99th percentile in the sample and since the server started, each with its number
// of events. It is nil without events.
type Timing struct {
	SampleP99Seconds *float64 `json:"sampleP99Seconds"`
	SampleCount      uint64   `json:"sampleCount"`
	TotalP99Seconds  *float64 `json:"totalP99Seconds"`
	TotalCount       uint64   `json:"totalCount"`
}

// Trip is the round trip time to a peer.
type Trip struct {
	To string `json:"to"` // ID of the peer
	Timing
}

// Measure returns the metrics of two readings.
func Measure(first, second Samples, apart time.Duration) *Metrics {
	m := &Metrics{
		SampleSeconds:   apart.Seconds(),
		WALFsync:        timing(first.Histogram(MetricFsync, ""), second.Histogram(MetricFsync, "")),
		BackendCommit:   timing(first.Histogram(metricCommit, ""), second.Histogram(metricCommit, "")),
		PeerRoundTrips:  []Trip{},
		LeaderChanges:   count(first, second, metricElections),
		SlowApplies:     count(first, second, metricSlow),
		FailedProposals: count(first, second, metricFailed),
		QuotaBytes:      int64(second.Value(metricQuota)),
		Defragmenting:   second.Defragmenting(),
		Snapshots:       second.Snapshots(),
		MemoryBytes:     int64(second.Value(metricMemory)),
		OpenFiles:       int64(second.Value(metricOpenFiles)),
		OpenFilesLimit:  int64(min(second.Value(metricFileLimit), math.MaxInt32)), // "unlimited" is 2^64-1
	}
	if shared := len(second.ByLabel("etcd_server_id", "server_id")); shared > 1 { // in a playground, each member adds to one counter
		m.LeaderChanges.Sample = math.Ceil(m.LeaderChanges.Sample / float64(shared))
		m.LeaderChanges.Total = math.Ceil(m.LeaderChanges.Total / float64(shared))
	}
	for _, peer := range second.peers() {
		if t := timing(first.Histogram(MetricPeerRTT, peer), second.Histogram(MetricPeerRTT, peer)); t != nil {
			m.PeerRoundTrips = append(m.PeerRoundTrips, Trip{peer, *t})
		}
	}
	return m
}

func count(first, second Samples, name string) Count {
	total := second.Value(name)
	return Count{Sample: max(0, total-first.Value(name)), Total: total}
}

// Value returns the sum of the counters or gauges with this name.
func (s Samples) Value(name string) (sum float64) {
	for _, m := range s[name].GetMetric() {
		sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
	}
	return sum
}

func metricLabel(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

func (s Samples) peers() []string {
	peers := map[string]bool{}
	for _, m := range s[MetricPeerRTT].GetMetric() {
		if to := metricLabel(m, "To"); to != "" {
			peers[to] = true
		}
	}
	return slices.Sorted(maps.Keys(peers))
}

// Snapshots returns the number of open snapshot streams.
func (s Samples) Snapshots() int {
	open := 0.0
	for name, sign := range map[string]float64{metricStarted: 1, metricHandled: -1} {
		for _, m := range s[name].GetMetric() {
			if metricLabel(m, "grpc_method") == "Snapshot" && strings.HasSuffix(metricLabel(m, "grpc_service"), "Maintenance") {
				open += sign * m.GetCounter().GetValue()
			}
		}
	}
	return max(0, int(open))
}

// ByLabel returns the sums of a counter or gauge for each value of a label.
func (s Samples) ByLabel(name, by string) map[string]float64 {
	sums := map[string]float64{}
	for _, m := range s[name].GetMetric() {
		sums[metricLabel(m, by)] += m.GetCounter().GetValue() + m.GetGauge().GetValue() + m.GetUntyped().GetValue()
	}
	return sums
}
