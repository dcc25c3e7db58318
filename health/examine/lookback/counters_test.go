package lookback

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

var noon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// wantProblems compares the problems with lines "SEVERITY MEMBER: EVIDENCE".
func wantProblems(t *testing.T, problems []problem.Problem, want string) {
	t.Helper()
	var lines []string
	for _, p := range problems {
		lines = append(lines, fmt.Sprintf("%s %s: %s", p.Severity, p.Member, p.Evidence))
		if p.Advice.String() == "" {
			t.Errorf("no next step for %q", p.Evidence)
		}
	}
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCounters(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	for name, tc := range map[string]struct {
		voters               int
		uptime               time.Duration
		leaders, slowApplies float64
		page, want           string
	}{
		"the first start":            {voters: 1, leaders: 1},
		"a rolling restart of three": {voters: 3, leaders: 4},
		"a rolling restart of five":  {voters: 5, leaders: 6},
		"elections":                  {voters: 3, leaders: 9, uptime: 70 * time.Second, want: "info m2: since its start 1 min ago, the leader has changed 8 times"},
		"a clock that is ahead":      {voters: 3, leaders: 5, uptime: -time.Hour, want: "info m2: since its start, the leader has changed 4 times"},
		"a playground":               {voters: 3, leaders: 9, page: "etcd_server_id{server_id=\"a\"} 1\netcd_server_id{server_id=\"b\"} 1\n"},
		"a few slow requests":        {voters: 3, slowApplies: 19, uptime: time.Minute},
		"slow requests of a month":   {voters: 3, slowApplies: 700, uptime: month},
		"slow requests of an hour":   {voters: 3, slowApplies: 700, uptime: time.Hour, want: "info m2: since its start 1 h ago, it has been slow to apply 700 requests"},
		"late heartbeats": {
			voters: 3, uptime: time.Hour, page: metricLateHeartbeats + " 24\n",
			want: "info m2: since its start 1 h ago, as the leader, it has sent 24 heartbeats late",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			page, err := cluster.ParseMetrics(strings.NewReader(fmt.Sprintf("%s%s %d\n", tc.page, metricStart, noon.Add(-tc.uptime).Unix())))
			if err != nil {
				t.Fatal(err)
			}
			report := verdict.Report{Time: noon, Cluster: cluster.Cluster{Voters: tc.voters}, Members: []cluster.Member{
				{Name: "m1", Metrics: &cluster.Metrics{LeaderChanges: cluster.Count{Total: 2}}},
				{Name: "m2", Metrics: &cluster.Metrics{LeaderChanges: cluster.Count{Total: tc.leaders}, SlowApplies: cluster.Count{Total: tc.slowApplies}, Last: page}},
				{Name: "m3"},
			}}
			wantProblems(t, Counters(report), tc.want)
		})
	}
}
