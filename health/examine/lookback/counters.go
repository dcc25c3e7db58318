package lookback

import (
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/output"
)

const (
	metricStart          = "process_start_time_seconds"
	metricServerID       = "etcd_server_id"
	metricLateHeartbeats = "etcd_server_heartbeat_send_failures_total"
)

const countersNext = "on the node of that member, find out when and why:\n  etcdkit slowlog"

// Counters returns notes on what the members have counted since their start. A counter has no times, so it gives no
// warning. Each note names the member with the highest count.
func Counters(report verdict.Report) (notes []problem.Problem) {
	// A rolling restart can move the leadership once for each voter, and a counter includes such transfers.
	planned := max(often-1, report.Cluster.Voters)
	if c := highest(report, leaderChanges); c.count > planned {
		notes = append(notes, c.note("the leader has changed "+output.Times(c.count))...)
	}
	if c := highest(report, lateHeartbeats); c.isFrequent() {
		notes = append(notes, c.note("as the leader, it has sent "+output.Count(c.count, "heartbeat")+" late")...)
	}
	if c := highest(report, slowApplies); c.isFrequent() {
		notes = append(notes, c.note("it has been slow to apply "+output.Count(c.count, "request"))...)
	}
	return notes
}

// leaderChanges omits the leader that a member finds at its start.
func leaderChanges(m *cluster.Metrics) float64  { return m.LeaderChanges.Total - 1 }
func lateHeartbeats(m *cluster.Metrics) float64 { return m.Last.Value(metricLateHeartbeats) }
func slowApplies(m *cluster.Metrics) float64    { return m.SlowApplies.Total }

// counter is how often something has happened to a member.
type counter struct {
	member string
	count  int
	uptime time.Duration // 0 if unknown
}

func highest(report verdict.Report, value func(*cluster.Metrics) float64) (found counter) {
	for _, m := range report.Members {
		if m.Metrics == nil || sharesProcess(m.Metrics) {
			continue
		}
		if count := int(value(m.Metrics)); count > found.count {
			found = counter{member: m.Label(), count: count, uptime: uptime(m.Metrics, report.Time)}
		}
	}
	return found
}

// sharesProcess reports whether the counters are those of several members, as in a playground.
func sharesProcess(m *cluster.Metrics) bool {
	return len(m.Last.ByLabel(metricServerID, "server_id")) > 1
}

func uptime(m *cluster.Metrics, now time.Time) time.Duration {
	start := m.Last.Value(metricStart)
	if start == 0 {
		return 0
	}
	return max(0, now.Sub(time.Unix(int64(start), 0))) // the clock of the member may be ahead
}

// isFrequent reports whether there are more delays than a healthy member collects. Each defragmentation or backup can
// cause a few.
func (c counter) isFrequent() bool {
	const fewest, perHour = 20, 2
	return c.count >= fewest && float64(c.count) >= perHour*c.uptime.Hours()
}

func (c counter) note(what string) []problem.Problem {
	since := "since its start"
	if c.uptime >= time.Second {
		since += " " + output.Roughly(c.uptime) + " ago"
	}
	return find(problem.Info, c.member, problem.CountedTrouble, countersNext, "%s, %s", since, what)
}
