package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/internal/sleep"
)

// Names of the metrics that are read. Slow applies exist since etcd 3.4, running
// defragmentations since etcd 3.5.
const (
	metricFsync     = "etcd_disk_wal_fsync_duration_seconds"
	metricCommit    = "etcd_disk_backend_commit_duration_seconds"
	metricPeerRTT   = "etcd_network_peer_round_trip_time_seconds"
	metricElections = "etcd_server_leader_changes_seen_total"
	metricSlow      = "etcd_server_slow_apply_total"
	metricFailed    = "etcd_server_proposals_failed_total"
	metricServerID  = "etcd_server_id"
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

// Scraper returns a Doors.Scrape that reads pages over HTTP. The default page is /metrics at the
// member's client URL. pages contains other pages, for a host or for HOST:PORT=PAGE.
func Scraper(client *http.Client, pages []string) func(context.Context, string) (Samples, error) {
	return func(ctx context.Context, clientURL string) (Samples, error) {
		page, err := metricsPage(clientURL, pages)
		if err != nil {
			return nil, err
		}
		body, err := metricsfile.Fetch(ctx, client, page)
		if err != nil {
			return nil, fmt.Errorf("scrape metrics: %w", err)
		}
		defer body.Close()
		return ParseMetrics(body)
	}
}

// metricsPage returns the URL of the metrics page for a client URL.
func metricsPage(clientURL string, pages []string) (string, error) {
	if strings.HasPrefix(clientURL, "unix") {
		return "", fmt.Errorf("scrape metrics: not supported through the Unix socket %s", clientURL)
	}
	if !strings.Contains(clientURL, "://") {
		clientURL = "http://" + clientURL
	}
	u, err := url.Parse(clientURL)
	if err != nil {
		return "", fmt.Errorf("scrape metrics: %w", err)
	}
	page, err := namedPage(u, pages)
	if err != nil || page != "" {
		return page, err
	}
	u.Path = "/metrics"
	return u.String(), nil
}

// namedPage returns the page that pages contains for a client URL, or "". HOST:PORT=PAGE has
// priority over a page with the same host.
func namedPage(client *url.URL, pages []string) (string, error) {
	var forHost []string
	for _, page := range pages {
		host := ""
		if from, to, ok := strings.Cut(page, "="); ok && !strings.Contains(from, "/") {
			host, page = from, to
		}
		p, err := url.Parse(page)
		if err != nil { // err can contain a password
			return "", errors.New("scrape metrics: --metrics-urls contains an invalid URL")
		}
		if p.Path == "" || p.Path == "/" {
			p.Path = "/metrics"
		}
		switch {
		case host != "" && strings.EqualFold(host, client.Host), host == "" && p.Host == client.Host:
			return p.String(), nil
		case host == "" && p.Hostname() == client.Hostname():
			forHost = append(forHost, p.String())
		}
	}
	switch len(forHost) {
	case 0:
		return "", nil
	case 1:
		return forHost[0], nil
	}
	return "", hint.With(fmt.Errorf("scrape metrics: %d pages are given for host %s, but none for the member at %s", len(forHost), client.Hostname(), client.Host),
		"assign a page to the member with --metrics-urls %s=URL", client.Host)
}

// Defragmenting reports whether the member is being defragmented.
func (s Samples) Defragmenting() bool { return s.Value(MetricDefrag) > 0 }

// isForeign reports whether a page names its server, and the member list does not have it. Every
// member of the list is accepted, because a load balancer can choose any of them.
func (p *probe) isForeign(page Samples) bool {
	servers := page[metricServerID].GetMetric()
	if p.list == nil || len(servers) == 0 {
		return false
	}
	listed := map[string]bool{fmt.Sprintf("%x", p.ID): true}
	for _, m := range p.list.Members {
		listed[fmt.Sprintf("%x", m.ID)] = true
	}
	for _, server := range servers {
		for _, label := range server.GetLabel() {
			if listed[label.GetValue()] {
				return false
			}
		}
	}
	return true
}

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

// scrape returns the metrics of the member since an earlier result, or else of a sample. If the
// page is not from an etcd server, it returns the metrics with an error.
func (p *probe) scrape(ctx context.Context, doors Doors, opts Options) (*Metrics, error) {
	if doors.Scrape == nil {
		return nil, errors.New("no access to the metrics is configured")
	}
	first, start := opts.Previous.page(p.ID)
	again := first != nil || opts.Sample > 0
	if first == nil {
		var err error
		first, start, err = p.readDatedPage(ctx, doors, opts)
		if err != nil {
			return nil, err
		}
		if err := sleep.For(ctx, opts.Sample); err != nil {
			return nil, err
		}
	}
	second, end := first, start
	if again {
		var err error
		second, end, err = p.readDatedPage(ctx, doors, opts)
		if err != nil {
			return nil, err
		}
	}
	if p.isForeign(second) {
		return nil, errors.New("the page belongs to another cluster")
	}
	m := measure(first, second, end.Sub(start))
	m.First, m.Last, m.ReadAt = first, second, end
	if m.WALFsync == nil {
		return m, errors.New("the page does not contain " + metricFsync + ", so it is not from an etcd server")
	}
	return p.extendSample(ctx, doors, opts, m), nil
}

// readDatedPage reads the metrics within the timeout, and estimates when the member wrote the page.
func (p *probe) readDatedPage(ctx context.Context, doors Doors, opts Options) (Samples, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, opts.timeout())
	defer cancel()
	asked := time.Now()
	page, err := p.readPage(ctx, doors, opts)
	return page, asked.Add(time.Since(asked) / 2), err
}

// readPage reads the metrics once. Behind a load balancer, the request can reach a member that hangs, so it is repeated.
func (p *probe) readPage(ctx context.Context, doors Doors, opts Options) (Samples, error) {
	if !p.Balancer {
		return doors.Scrape(ctx, p.Endpoint)
	}
	return Hedge(ctx, opts.timeout(), func(ctx context.Context) (Samples, error) { return doors.Scrape(ctx, p.Endpoint) })
}

// page returns the last metrics page of a member, and when it was read.
func (f *Facts) page(member uint64) (Samples, time.Time) {
	if f == nil {
		return nil, time.Time{}
	}
	for _, m := range f.Members {
		if member != 0 && m.ID == member && m.Metrics != nil {
			return m.Metrics.Last, m.Metrics.ReadAt
		}
	}
	return nil, time.Time{}
}

// measure returns the metrics of two readings.
func measure(first, second Samples, apart time.Duration) *Metrics {
	m := &Metrics{
		SampleSeconds:   apart.Seconds(),
		WALFsync:        timing(first.histogram(metricFsync, ""), second.histogram(metricFsync, "")),
		BackendCommit:   timing(first.histogram(metricCommit, ""), second.histogram(metricCommit, "")),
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
		if t := timing(first.histogram(metricPeerRTT, peer), second.histogram(metricPeerRTT, peer)); t != nil {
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

// histogram returns the histogram with this name, for one peer if peer is set.
func (s Samples) histogram(name, peer string) *dto.Histogram {
	for _, m := range s[name].GetMetric() {
		if peer == "" || metricLabel(m, "To") == peer {
			return m.GetHistogram()
		}
	}
	return nil
}

func (s Samples) peers() []string {
	peers := map[string]bool{}
	for _, m := range s[metricPeerRTT].GetMetric() {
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

func timing(first, second *dto.Histogram) *Timing {
	if second == nil {
		return nil
	}
	total := cumulative(second)
	sample := maps.Clone(total)
	for bound, n := range cumulative(first) {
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

func cumulative(h *dto.Histogram) map[float64]uint64 {
	buckets := map[float64]uint64{}
	for _, b := range h.GetBucket() {
		buckets[b.GetUpperBound()] = b.GetCumulativeCount()
	}
	return buckets
}

// median estimates the median, or returns 0 without events. Each bucket is as wide as all before it, so
// the estimate can be too high by half; the mean, which is exact, limits it.
func median(h *dto.Histogram) float64 {
	n := h.GetSampleCount()
	if n == 0 {
		return 0
	}
	return min(*quantile(0.5, cumulative(h), n), h.GetSampleSum()/float64(n))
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
