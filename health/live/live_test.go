package live

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// member returns a member with the metrics of two pages that are two seconds apart.
func member(t *testing.T, id uint64, revision, inUse int64, pages ...string) cluster.Member {
	t.Helper()
	m := cluster.Member{
		ID: id, Name: fmt.Sprint("m", id), Endpoint: fmt.Sprint("http://m", id), Listed: true, Reachable: true,
		Status: &cluster.Status{Revision: revision, InUseBytes: inUse, SizeBytes: inUse, QuotaBytes: 1000},
	}
	if len(pages) == 0 {
		return m
	}
	m.Metrics = &cluster.Metrics{SampleSeconds: 2, First: parse(t, pages[0]), Last: parse(t, pages[1])}
	return m
}

func parse(t *testing.T, page string) cluster.Samples {
	t.Helper()
	s, err := cluster.ParseMetrics(strings.NewReader(page))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func report(seconds int, members ...cluster.Member) verdict.Report {
	return verdict.Report{Time: noon.Add(time.Duration(seconds) * time.Second), Members: members, Cluster: cluster.Cluster{Leader: "m1"}}
}

func TestRevisionsAndGrowthAreThoseBetweenReports(t *testing.T) {
	t.Parallel()
	m := &Monitor{}
	first := m.add(report(0, member(t, 1, 100, 500), member(t, 2, 90, 500)))
	if first.Revision != 100 || first.RevisionRate != 0 || first.Growth.QuotaSeconds != nil {
		t.Errorf("the first tick has %+v", first)
	}
	soon := m.add(report(2, member(t, 1, 110, 520), member(t, 2, 108, 500)))
	if soon.RevisionRate != 5 || soon.Growth != (Growth{}) || soon.GrowthKnown {
		t.Errorf("got %v revisions/s and %+v, want 5 and no growth from 2 s", soon.RevisionRate, soon.Growth)
	}
	later := m.add(report(20, member(t, 1, 110, 600), member(t, 2, 108, 900)))
	if g := later.Growth; !later.GrowthKnown || g.BytesPerSecond != 20 || g.QuotaSeconds == nil || *g.QuotaSeconds != 5 {
		t.Errorf("got %+v, want the member whose quota is full first: 20 bytes/s, 5 s", g)
	}
	if old := m.add(report(22, member(t, 1, 50, 400))); old.RevisionRate != 0 || old.Growth != (Growth{}) {
		t.Errorf("after a restore: %v revisions/s, %+v", old.RevisionRate, old.Growth)
	}
}

// What grew before the file shrank or refused writes says nothing about the time that is left.
func TestTheGrowthBeginsAnewAfterARecovery(t *testing.T) {
	t.Parallel()
	full := func(id uint64, inUse int64) cluster.Member {
		m := member(t, id, 1, inUse)
		m.Status.Alarms = []cluster.Alarm{{MemberID: id, Kind: cluster.AlarmNoSpace}}
		return m
	}
	m := &Monitor{}
	for _, tc := range []struct {
		at      int
		member  cluster.Member
		want    float64
		refuses bool
	}{
		{0, member(t, 1, 1, 100), 0, false},
		{20, member(t, 1, 1, 900), 40, false},
		{30, full(1, 990), 0, true},
		{50, full(1, 999), 0, true}, // the alarm
		{52, member(t, 1, 1, 999), 0, false},
		{70, member(t, 1, 1, 1019), 1, false}, // its end
		{80, member(t, 1, 1, 300), 0, false},
		{100, member(t, 1, 1, 340), 2, false}, // a defragmentation
	} {
		if got := m.add(report(tc.at, tc.member)); got.Growth.BytesPerSecond != tc.want || got.RefusesWrites() != tc.refuses {
			t.Errorf("after %d s: %+v, refuses writes: %v; want %v bytes/s, %v", tc.at, got.Growth, got.RefusesWrites(), tc.want, tc.refuses)
		}
	}
}

func TestTheSeriesEndWithTheWindow(t *testing.T) {
	t.Parallel()
	m := &Monitor{}
	for _, at := range []int{0, 300, 601, 700} {
		m.add(report(at, member(t, 1, 1, 1)))
	}
	if got := m.add(report(701, member(t, 1, 1, 1), member(t, 2, 1, 1))).Load; len(got[0].Fsync) != 4 || len(got[1].Fsync) != 1 || !math.IsNaN(got[0].Fsync[0]) {
		t.Errorf("got %v and %v, want 4 points and 1, without events", got[0].Fsync, got[1].Fsync)
	}
	m.add(report(702, member(t, 2, 1, 1)))
	if got := m.add(report(703, member(t, 1, 1, 1))).Load; len(got[0].Fsync) != 1 {
		t.Errorf("a member that came back has %d points, want 1", len(got[0].Fsync))
	}
}

// One slow measurement does not change the verdict, and it does not disappear without a trace.
func TestASlowMomentDoesNotChangeTheVerdict(t *testing.T) {
	t.Parallel()
	slow := problem.Problem{Severity: problem.Warning, Member: "m1", Group: problem.GroupReads, Evidence: "reads take 200 ms"}
	silent := problem.Problem{Severity: problem.Warning, Member: "m2", Group: problem.GroupReach, Evidence: "no answer"}
	m := &Monitor{}
	for i, tc := range []struct {
		at       int
		problems []problem.Problem
		verdict  verdict.Verdict
		want     string
	}{
		{0, []problem.Problem{slow}, verdict.Healthy, "info: reads take 200 ms"},
		{2, nil, verdict.Healthy, "info: recently: reads take 200 ms"},
		{4, []problem.Problem{slow}, verdict.Healthy, "info: reads take 200 ms"},
		{6, []problem.Problem{slow}, verdict.Healthy, "info: reads take 200 ms"},
		{8, []problem.Problem{slow}, verdict.Degraded, "warning: reads take 200 ms"},
		{10, nil, verdict.Degraded, "warning: recently: reads take 200 ms"},
		{12, []problem.Problem{slow}, verdict.Degraded, "warning: reads take 200 ms"},
		{14, nil, verdict.Degraded, "warning: recently: reads take 200 ms"},
		{16, nil, verdict.Degraded, "warning: recently: reads take 200 ms"},
		{18, nil, verdict.Healthy, "info: recently: reads take 200 ms"},
		{20, []problem.Problem{silent}, verdict.Degraded, "warning: no answer, info: recently: reads take 200 ms"},
		{90, nil, verdict.Healthy, ""},
	} {
		r := report(tc.at, cluster.Member{Reachable: true})
		r.Problems, r.Verdict = tc.problems, verdict.Healthy
		if tc.problems != nil {
			r.Verdict = verdict.Degraded
		}
		m.steady(&r)
		var got []string
		for _, p := range r.Problems {
			text := string(p.Severity) + ": " + p.Evidence
			got = append(got, text)
			if want := strings.HasPrefix(text, "info: recently: "); p.Ended != want {
				t.Errorf("measurement %d: %q has ended: %t, want %t", i, text, p.Ended, want)
			}
		}
		if r.Verdict != tc.verdict || strings.Join(got, ", ") != tc.want {
			t.Errorf("measurement %d: %s with %q, want %s with %q", i, r.Verdict, got, tc.verdict, tc.want)
		}
	}
}

const page = `process_start_time_seconds 5
grpc_server_msg_received_total{grpc_method="Range",grpc_service="etcdserverpb.KV"} 100
grpc_server_msg_received_total{grpc_method="Txn",grpc_service="etcdserverpb.KV"} 10
grpc_server_msg_received_total{grpc_method="LeaseKeepAlive",grpc_service="etcdserverpb.Lease"} 10
# TYPE etcd_debugging_mvcc_watcher_total gauge
etcd_debugging_mvcc_watcher_total 7
# TYPE etcd_debugging_lease_granted_total counter
etcd_debugging_lease_granted_total 40
# TYPE etcd_server_apply_duration_seconds histogram
etcd_server_apply_duration_seconds_bucket{op="Txn",success="true",version="v3",le="0.1024"} 10
etcd_server_apply_duration_seconds_bucket{op="Txn",success="true",version="v3",le="0.2048"} 11
etcd_server_apply_duration_seconds_bucket{op="Txn",success="true",version="v3",le="+Inf"} 11
etcd_server_apply_duration_seconds_sum{op="Txn",success="true",version="v3"} 1
etcd_server_apply_duration_seconds_count{op="Txn",success="true",version="v3"} 11
etcd_server_apply_duration_seconds_bucket{op="Txn",success="false",version="v3",le="0.1024"} 1
etcd_server_apply_duration_seconds_bucket{op="Txn",success="false",version="v3",le="0.2048"} 1
etcd_server_apply_duration_seconds_bucket{op="Txn",success="false",version="v3",le="+Inf"} 1
etcd_server_apply_duration_seconds_sum{op="Txn",success="false",version="v3"} 1
etcd_server_apply_duration_seconds_count{op="Txn",success="false",version="v3"} 1
`

func TestLoadIsWhatHappenedBetweenTwoPages(t *testing.T) {
	t.Parallel()
	after := strings.NewReplacer(
		`KV"} 100`, `KV"} 160`, `KV"} 10`, `KV"} 30`, "granted_total 40", "granted_total 44",
		`success="true",version="v3",le="0.2048"} 11`, `success="true",version="v3",le="0.2048"} 14`,
		`success="true",version="v3",le="+Inf"} 11`, `success="true",version="v3",le="+Inf"} 14`,
		`seconds_count{op="Txn",success="true",version="v3"} 11`, `seconds_count{op="Txn",success="true",version="v3"} 14`,
	).Replace(page)
	m := &Monitor{}
	got := m.add(report(0, member(t, 1, 1, 1, page, after))).Load[0]
	if got.State != "leader" || !got.Measured || got.Requests != (Requests{Range: 30, Txn: 10}) || got.Watches.Watchers != 7 || got.Leases.Granted != 2 {
		t.Errorf("got %+v", got)
	}
	if len(got.Operations) != 1 || got.Operations[0].Name != "apply Txn" || got.Operations[0].Slow != 3 || got.Operations[0].Rate != 1.5 {
		t.Fatalf("got %+v, want 3 slow transactions", got.Operations)
	}
	// Slow operations are counted since the monitor started, rates since the last tick.
	if next := m.add(report(2, member(t, 1, 1, 1, after, after))).Load[0]; next.Operations[0].Slow != 3 || next.Operations[0].Rate != 0 {
		t.Errorf("the next tick has %+v", next.Operations)
	}
	restarted := strings.Replace(page, "time_seconds 5", "time_seconds 9", 1)
	if next := m.add(report(4, member(t, 1, 1, 1, after, restarted))).Load[0]; next.Requests.Range != 50 || next.Operations[0].Slow != 1 {
		t.Errorf("after a restart of the member: %+v", next)
	}
}

func TestStates(t *testing.T) {
	t.Parallel()
	change := func(f func(*cluster.Member)) cluster.Member {
		m := member(t, 2, 1, 1)
		f(&m)
		return m
	}
	var got []string
	for _, m := range []cluster.Member{
		member(t, 1, 1, 1), member(t, 2, 1, 1),
		change(func(m *cluster.Member) { m.Learner = true }),
		change(func(m *cluster.Member) { m.Metrics = &cluster.Metrics{Defragmenting: true} }),
		change(func(m *cluster.Member) { m.Learner, m.Reachable = true, false }),
		change(func(m *cluster.Member) { m.Status = nil }),
	} {
		got = append(got, state(cluster.Cluster{Leader: "m1"}, m))
	}
	if want := []string{"leader", "follower", "learner", "defragmenting", "no answer", "unknown"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAForecastNeedsALongEnoughMeasurement(t *testing.T) {
	t.Parallel()
	m := &Monitor{}
	m.add(report(0, member(t, 1, 1, 100)))
	if g := m.add(report(12, member(t, 1, 2, 101))).Growth; g.BytesPerSecond <= 0 || g.QuotaSeconds != nil {
		t.Errorf("after 12 s: %+v, want a growth without a forecast of three hours", g)
	}
	if g := m.add(report(120, member(t, 1, 3, 110))).Growth; g.QuotaSeconds == nil {
		t.Errorf("after 2 minutes: %+v, want a forecast", g)
	}
}

// health reports the counter of slow applies, so the sum of the slow operations must not be smaller.
func TestEverySlowRequestIsCounted(t *testing.T) {
	t.Parallel()
	counted := func(n string) string { return page + "etcd_server_slow_apply_total " + n + "\n" }
	got := new(Monitor).add(report(0, member(t, 1, 1, 1, counted("2"), counted("12")))).Load[0]
	if got.Operations[0].Slow != 10 {
		t.Errorf("got %+v, want 10 slow requests", got.Operations)
	}
}
