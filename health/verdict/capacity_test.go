package verdict

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// withPage gives the first member the metrics of a page, and a fast disk.
func withPage(t *testing.T, f *cluster.Facts, text string) {
	page, err := cluster.ParseMetrics(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	m := cluster.Measure(page, page, 0)
	m.Last = page
	m.WALFsync = p99(0.001, 100)
	m.BackendCommit = p99(0.001, 100)
	f.Members[0].Metrics = m
}

func TestVerdictsOnOpenFiles(t *testing.T) {
	files := func(open int, limit string) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			withPage(t, f, fmt.Sprintf("process_open_fds %d\nprocess_max_fds %s\n", open, limit))
		}
	}
	checkVerdicts(t, map[string]verdictCase{
		"few":                            {change: files(699, "1024"), want: Healthy},
		"most of those that clients get": {change: files(700, "1024"), want: Degraded, checks: []problem.Group{problem.GroupResources}},
		"far below the limit, but not of clients": {change: files(250, "400"), want: Degraded, checks: []problem.Group{problem.GroupResources}},
		"no limit":                 {change: files(90000, "1.8446744073709552e+19"), want: Healthy},
		"the system does not tell": {change: files(0, "0"), want: Healthy},
	})
}

func TestVerdictsOnRoundTrips(t *testing.T) {
	// a has measured about 300 ms to b, and the fastest read through b takes so many seconds now.
	far := func(measurements int, read float64, flags distro.Settings) func(*cluster.Facts) {
		return func(f *cluster.Facts) {
			const text = `# TYPE M histogram
M_bucket{To="2",le="0.2048"} 0
M_bucket{To="2",le="0.4096"} %[1]d
M_sum{To="2"} %[2]f
M_count{To="2"} %[1]d
`
			withPage(t, f, strings.ReplaceAll(fmt.Sprintf(text, measurements, 0.3*float64(measurements)), "M", cluster.MetricPeerRTT))
			f.Members[1].Reads.MinSeconds = read
			f.Local = cluster.Local{Endpoint: f.Members[0].Endpoint, Node: distro.Node{EtcdFlags: flags}}
		}
	}
	network := []problem.Group{"network"}
	checkVerdicts(t, map[string]verdictCase{
		"default timers":             {change: far(20, 0.3, distro.Settings{}), want: Degraded, checks: network},
		"tuned timers":               {change: far(20, 0.3, distro.Settings{"heartbeat-interval": "200", "election-timeout": "3500"}), want: Healthy},
		"only a longer timeout":      {change: far(20, 0.3, distro.Settings{"election-timeout": "5000"}), want: Degraded, checks: network},
		"unknown timers give a note": {change: far(20, 0.3, nil), want: Healthy, checks: network},
		"a timer is a variable":      {change: far(20, 0.3, distro.Settings{"election-timeout": "${TIMEOUT}"}), want: Healthy, checks: network},
		"the network has recovered":  {change: far(20, 0.002, distro.Settings{}), want: Healthy},
		"too few measurements":       {change: far(2, 0.3, distro.Settings{}), want: Healthy},
		"a third of the measurements are short": {
			change: func(f *cluster.Facts) {
				far(20, 0.3, distro.Settings{})(f)
				f.Members[0].Metrics.Last.Histogram(cluster.MetricPeerRTT, "2").Bucket[0].CumulativeCount = new(uint64(7))
			},
			want: Healthy,
		},
		"the other member has no such measurements": {
			change: func(f *cluster.Facts) {
				withPage(t, f, "process_open_fds 1\n")
				f.Members[1].Metrics = f.Members[0].Metrics
				far(20, 0.3, distro.Settings{})(f)
			},
			want: Healthy,
		},
		"the settings are those of another cluster": {
			change: func(f *cluster.Facts) {
				far(20, 0.3, distro.Settings{})(f)
				f.Local.Endpoint = "http://127.0.0.1:2379"
			},
			want: Healthy, checks: network,
		},
	})
}

func TestVerdictsOnAnEvenNumberOfVoters(t *testing.T) {
	four := func(f *cluster.Facts) {
		d := factstest.Sound().Members[2]
		d.Name = "d"
		d.ID = 4
		d.Endpoint = "http://d:2379"
		d.ClientURLs = []string{d.Endpoint}
		f.Members = append(f.Members, d)
	}
	checkVerdicts(t, map[string]verdictCase{
		"four voters": {change: four, want: Healthy, checks: []problem.Group{problem.GroupQuorum}},
		"during a replacement": {
			change: func(f *cluster.Facts) { four(f); f.Cluster.Replacing = []cluster.Replacement{{}} },
			want:   Healthy,
		},
	})
}
