package ask

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

// diskAfterFastSyncs returns the access to a member that has been fast so far. Each further reading adds the syncs of one
// second, in milliseconds. The last second repeats.
func diskAfterFastSyncs(seconds [][]float64) Access {
	syncs := prometheus.NewHistogram(prometheus.HistogramOpts{Name: cluster.MetricFsync, Buckets: prometheus.ExponentialBuckets(0.001, 2, 14)})
	seconds = append([][]float64{slices.Repeat([]float64{1}, 1000)}, seconds...)
	return Access{Scrape: func(context.Context, string) (cluster.Samples, error) {
		for _, ms := range seconds[0] {
			syncs.Observe(ms / 1000)
		}
		if len(seconds) > 1 {
			seconds = seconds[1:]
		}
		var m dto.Metric
		return cluster.Samples{cluster.MetricFsync: {Metric: []*dto.Metric{&m}}}, syncs.Write(&m)
	}}
}

func TestADiskThatTurnsSlow(t *testing.T) {
	t.Parallel()
	fast := slices.Repeat([]float64{2}, 15)
	for name, tc := range map[string]struct {
		seconds [][]float64
		want    verdict.Verdict
		takes   time.Duration
	}{
		"idle":                       {[][]float64{nil}, verdict.Healthy, time.Second},
		"fast":                       {[][]float64{fast}, verdict.Healthy, time.Second},
		"19 ms":                      {[][]float64{{19, 19, 19, 19, 19}}, verdict.Healthy, time.Second},
		"30 ms, in the bucket of 19": {[][]float64{{30, 30, 30}}, verdict.Degraded, time.Second},
		"100 ms":                     {[][]float64{{100, 100, 100}}, verdict.Degraded, time.Second},
		"400 ms":                     {[][]float64{{400, 400}}, verdict.Degraded, 2 * time.Second},
		"beyond all buckets":         {[][]float64{{9000}}, verdict.Degraded, 3 * time.Second},
		"one in eight":               {[][]float64{{2, 2, 2, 2, 2, 2, 2, 30}}, verdict.Degraded, 4 * time.Second},
		"two slow syncs":             {[][]float64{{400, 400}, fast}, verdict.Healthy, 5 * time.Second},
		"one raises the average":     {[][]float64{{17, 17, 17, 900}, nil}, verdict.Healthy, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			opts := cluster.Options{Sample: time.Second, MaxSample: 5 * time.Second, SlowSyncs: problem.Warning}
			start, facts := time.Now(), factstest.Sound()
			m, err := new(probe).scrape(t.Context(), diskAfterFastSyncs(tc.seconds), opts)
			if err != nil {
				t.Fatal(err)
			}
			facts.Members[0].Metrics = m
			if got := verdict.Judge(facts, opts); got.Verdict != tc.want || time.Since(start) > tc.takes {
				t.Errorf("%s: %s after %s, want %s within %s: %+v", name, got.Verdict, time.Since(start), tc.want, tc.takes, got.Problems)
			}
			if got := verdict.Judge(facts, cluster.Options{}); got.Verdict != verdict.Healthy {
				t.Errorf("%s: the safety check of a repair finds %+v", name, got.Problems)
			}
		})
	}
}

func TestASlowDiskThatTurnsSlowerShowsItsPresentSpeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		access := diskAfterFastSyncs([][]float64{slices.Repeat([]float64{30}, 5000), {200, 200, 200}})
		_, _ = access.Scrape(t.Context(), "") // the syncs of 30 ms are then before the sample
		opts, facts := cluster.Options{Sample: time.Second, SlowSyncs: problem.Warning}, factstest.Sound()
		m, err := new(probe).scrape(t.Context(), access, opts)
		if err != nil {
			t.Fatal(err)
		}
		facts.Members[0].Metrics = m
		if got := verdict.Judge(facts, opts).Problems; len(got) != 1 || !strings.Contains(got[0].Evidence, "200 ms on average") {
			t.Errorf("got %+v", got)
		}
		if got := verdict.Judge(facts, cluster.Options{SlowSyncs: problem.Info}).Verdict; got != verdict.Degraded {
			t.Errorf("a note about the sample replaces the warning about the median: %s", got)
		}
	})
}
