package live

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/verdict"
)

// Load is what one member does. Rates are those since the last tick.
type Load struct {
	Member      string   `json:"member"`
	MemberIDHex string   `json:"memberIDHex"`
	State       string   `json:"state"`    // leader, follower, learner, defragmenting, no answer or unknown
	Measured    bool     `json:"measured"` // false without metrics; every number is then 0
	Requests    Requests `json:"requestsPerSecond"`
	Watches     Watches  `json:"watches"`
	Leases      Leases   `json:"leases"`
	// Operations are sorted by the number of slow ones.
	Operations []Operation `json:"operations"`
	// SilentSince is the time of the first measurement in a row without an answer; null if the member answers.
	SilentSince *time.Time `json:"silentSince"`
	// LastStatus is the last status that the member has returned; nil if there was none.
	LastStatus *cluster.Status `json:"-"`

	// Fsync and Commit are the p99 in seconds at each tick of the last Window, NaN without events.
	Fsync  []float64 `json:"-"`
	Commit []float64 `json:"-"`
	// RoundTrips has the last p99 in seconds for each peer whose round trip etcd has measured since the monitor started.
	RoundTrips map[string]float64 `json:"-"`
}

// Requests are the requests of clients per second, by kind. Watches and leases count messages. Those
// of the monitor itself are not counted.
type Requests struct {
	Range  float64 `json:"range"`
	Txn    float64 `json:"txn"`
	Put    float64 `json:"put"`
	Delete float64 `json:"delete"`
	Watch  float64 `json:"watch"`
	Lease  float64 `json:"lease"`
	Other  float64 `json:"other"`
}

// Writes returns the requests that can change keys.
func (r Requests) Writes() float64 { return r.Txn + r.Put + r.Delete }

// Watches is the state of a member's watches.
type Watches struct {
	Streams  int     `json:"streams"`
	Watchers int     `json:"watchers"`
	Slow     int     `json:"slow"`    // watchers that lag behind
	Pending  int     `json:"pending"` // events that are not sent yet
	Events   float64 `json:"eventsPerSecond"`
}

// Leases are the changes of leases per second. The leader alone renews and expires them.
type Leases struct {
	Granted float64 `json:"grantedPerSecond"`
	Renewed float64 `json:"renewedPerSecond"`
	Revoked float64 `json:"revokedPerSecond"` // including expired ones
}

// Operation is one kind of work, and how long the member took for it.
type Operation struct {
	Name string   `json:"name"` // such as "apply Txn"
	Rate float64  `json:"perSecond"`
	P99  *float64 `json:"p99Seconds"` // since the last tick; null without events
	Slow uint64   `json:"slow"`       // took longer than 102.4 ms, since the monitor started
}

// slowSeconds is the duration from which an operation counts as slow. etcd logs operations that take
// longer than 100 ms; this is the nearest bound in its metrics.
const slowSeconds = 0.1024

// ownOf returns how many requests the monitor itself has sent to the process of a member. All
// members of a playground run in one process, which counts their requests together.
func (m *Monitor) ownOf(r verdict.Report, member cluster.Member) ownLimits {
	var process []string
	for _, other := range r.Members {
		if other.Metrics != nil && member.Metrics != nil && !restarted(member.Metrics.Last, other.Metrics.Last) {
			process = append(process, other.Endpoint)
		}
	}
	return m.own.limits(member.Endpoint, process)
}

func loadOf(whole cluster.Cluster, m cluster.Member, h *history, own ownLimits) Load {
	l := Load{
		Member: m.Label(), MemberIDHex: m.IDHex, State: state(whole, m), Operations: []Operation{}, SilentSince: h.silent, LastStatus: h.status,
		Fsync:      h.series(func(p point) float64 { return p.fsync }),
		Commit:     h.series(func(p point) float64 { return p.commit }),
		RoundTrips: h.trips,
	}
	if m.Metrics == nil || m.Metrics.SampleSeconds <= 0 {
		return l
	}
	r := rates{m.Metrics.First, m.Metrics.Last, m.Metrics.SampleSeconds}
	l.Measured = true
	l.Requests = r.requests()
	own.subtract(&l.Requests, r.seconds, &h.deducted)
	l.Watches = Watches{
		Streams:  int(r.last.Value("etcd_debugging_mvcc_watch_stream_total")),
		Watchers: int(r.last.Value("etcd_debugging_mvcc_watcher_total")),
		Slow:     int(r.last.Value("etcd_debugging_mvcc_slow_watcher_total")),
		Pending:  int(r.last.Value("etcd_debugging_mvcc_pending_events_total")),
		Events:   r.of("etcd_debugging_mvcc_events_total"),
	}
	l.Leases = Leases{
		Granted: r.of("etcd_debugging_lease_granted_total"),
		Renewed: r.of("etcd_debugging_lease_renewed_total"),
		Revoked: r.of("etcd_debugging_lease_revoked_total"),
	}
	l.Operations = append(l.Operations, r.operations(h.begin)...)
	return l
}

func state(c cluster.Cluster, m cluster.Member) string {
	switch {
	case m.Waiting:
		return "waiting"
	case m.LoopbackOnly && m.Life().Seen:
		return "connected"
	case !m.Reachable:
		return "no answer"
	case m.Metrics != nil && m.Metrics.Defragmenting:
		return "defragmenting"
	case m.Balancer:
		return "load balancer"
	case m.Learner:
		return "learner"
	case c.Leader == m.Label():
		return "leader"
	case m.Status == nil: // it refused to return it
		return "unknown"
	default:
		return "follower"
	}
}

// rates compares two metrics pages.
type rates struct {
	first, last cluster.Samples
	seconds     float64
}

// of returns the rate of a counter. A counter that has become smaller began anew.
func (r rates) of(name string) float64 { return r.between(r.first.Value(name), r.last.Value(name)) }

func (r rates) between(first, last float64) float64 {
	if last < first {
		first = 0
	}
	return (last - first) / r.seconds
}

// requests counts the messages of clients, because a stream carries many.
func (r rates) requests() (all Requests) {
	const received = "grpc_server_msg_received_total"
	first := r.first.ByLabel(received, "grpc_method")
	for method, last := range r.last.ByLabel(received, "grpc_method") {
		rate := r.between(first[method], last)
		switch method {
		case "Range", "RangeStream":
			all.Range += rate
		case "Txn":
			all.Txn += rate
		case "Put":
			all.Put += rate
		case "DeleteRange":
			all.Delete += rate
		case "Watch":
			all.Watch += rate
		case "LeaseGrant", "LeaseRevoke", "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases":
			all.Lease += rate
		default:
			all.Other += rate
		}
	}
	return all
}

// operations returns the work that the member has timed since begin.
func (r rates) operations(begin cluster.Samples) []Operation {
	var all []Operation
	for _, source := range []struct{ metric, by, title string }{
		{"etcd_server_apply_duration_seconds", "op", "apply "},
		{"etcd_server_range_duration_seconds", "", "range"}, // since etcd 3.6
	} {
		slow, before := r.last.Slower(source.metric, source.by, slowSeconds), begin.Slower(source.metric, source.by, slowSeconds)
		timings := r.last.Timings(r.first, source.metric, source.by)
		for _, op := range slices.Sorted(maps.Keys(timings)) {
			t := timings[op]
			all = append(all, Operation{
				Name: source.title + op, Rate: float64(t.SampleCount) / r.seconds,
				P99: t.SampleP99Seconds, Slow: slow[op] - min(slow[op], before[op]),
			})
		}
	}
	// health uses this counter. It also has the reads that were slow only because they waited.
	other := r.last.Value("etcd_server_slow_apply_total") - begin.Value("etcd_server_slow_apply_total")
	for _, o := range all {
		other -= float64(o.Slow)
	}
	if other > 0 {
		all = append(all, Operation{Name: "other, such as reads that waited", Slow: uint64(other)})
	}
	if reads := r.last.Value("etcd_server_slow_read_indexes_total"); reads > 0 {
		all = append(all, Operation{Name: "confirm a read", Slow: uint64(max(0, reads-begin.Value("etcd_server_slow_read_indexes_total")))})
	}
	slices.SortStableFunc(all, func(a, b Operation) int {
		return cmp.Or(cmp.Compare(b.Slow, a.Slow), cmp.Compare(a.Name, b.Name)) // not by latency: rows would jump
	})
	return all
}
