package cluster_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestMeasureSeparatesTheSampleFromTheTotal(t *testing.T) {
	after := strings.NewReplacer(
		`le="0.002"} 100`, `le="0.002"} 101`, `le="+Inf"} 100`, `le="+Inf"} 110`, `seconds_count 100`, `seconds_count 110`,
		"seen_total 3", "seen_total 4",
	).Replace(factstest.PageBefore)
	got := cluster.Measure(factstest.Page(t, factstest.PageBefore), factstest.Page(t, after), time.Second)
	worst, total, trip := 0.002, 0.002, 0.099
	want := &cluster.Metrics{
		SampleSeconds:  1,
		WALFsync:       &cluster.Timing{SampleP99Seconds: &worst, SampleCount: 10, TotalP99Seconds: &total, TotalCount: 110},
		PeerRoundTrips: []cluster.Trip{{To: "a1", TotalP99Seconds: &trip, TotalCount: 4}},
		LeaderChanges:  cluster.Count{Sample: 1, Total: 4},
		QuotaBytes:     2 << 30,
		Snapshots:      1,
	}
	near := cmp.Comparer(func(a, b float64) bool { return math.Abs(a-b) < 1e-9 })
	if diff := cmp.Diff(want, got, near); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestARestartedServerHasNoNegativeSample(t *testing.T) {
	after := strings.NewReplacer(`} 90`, `} 9`, `} 100`, `} 10`, `seconds_count 100`, `seconds_count 10`, "seen_total 3", "seen_total 1").Replace(factstest.PageBefore)
	got := cluster.Measure(factstest.Page(t, factstest.PageBefore), factstest.Page(t, after), time.Second)
	if got.WALFsync.SampleCount != 10 || *got.WALFsync.SampleP99Seconds > 0.002 || got.LeaderChanges.Sample != 0 {
		t.Errorf("%+v, changes %+v; want the ten events since the start", got.WALFsync, got.LeaderChanges)
	}
}

func FuzzParseMetrics(f *testing.F) {
	f.Add(factstest.PageBefore)
	f.Add("etcd_disk_wal_fsync_duration_seconds_bucket{le=\"NaN\"} 1\n")
	f.Add("# TYPE etcd_server_quota_backend_bytes histogram\netcd_server_quota_backend_bytes_count 1\n")
	f.Fuzz(func(_ *testing.T, text string) {
		samples, err := cluster.ParseMetrics(strings.NewReader(text))
		if err == nil {
			cluster.Measure(samples, samples, time.Second)
		}
	})
}
