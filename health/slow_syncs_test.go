package health

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// diskAfterFastSyncs returns the doors to a member that has been fast so far. Each further reading adds the syncs of one
// second, in milliseconds. The last second repeats.
func diskAfterFastSyncs(seconds [][]float64) Doors {
	syncs := prometheus.NewHistogram(prometheus.HistogramOpts{Name: metricFsync, Buckets: prometheus.ExponentialBuckets(0.001, 2, 14)})
	seconds = append([][]float64{slices.Repeat([]float64{1}, 1000)}, seconds...)
	return Doors{Scrape: func(context.Context, string) (Samples, error) {
		for _, ms := range seconds[0] {
			syncs.Observe(ms / 1000)
		}
		if len(seconds) > 1 {
			seconds = seconds[1:]
		}
		var m dto.Metric
		return Samples{metricFsync: {Metric: []*dto.Metric{&m}}}, syncs.Write(&m)
	}}
}

func TestADiskThatTurnsSlow(t *testing.T) {
	t.Parallel()
	fast := slices.Repeat([]float64{2}, 15)
	for name, tc := range map[string]struct {
		seconds [][]float64
		want    Verdict
		takes   time.Duration
	}{
		"idle":                       {[][]float64{nil}, Healthy, time.Second},
		"fast":                       {[][]float64{fast}, Healthy, time.Second},
		"19 ms":                      {[][]float64{{19, 19, 19, 19, 19}}, Healthy, time.Second},
		"30 ms, in the bucket of 19": {[][]float64{{30, 30, 30}}, Degraded, time.Second},
		"100 ms":                     {[][]float64{{100, 100, 100}}, Degraded, time.Second},
		"400 ms":                     {[][]float64{{400, 400}}, Degraded, 2 * time.Second},
		"beyond all buckets":         {[][]float64{{9000}}, Degraded, 3 * time.Second},
		"one in eight":               {[][]float64{{2, 2, 2, 2, 2, 2, 2, 30}}, Degraded, 4 * time.Second},
		"two slow syncs":             {[][]float64{{400, 400}, fast}, Healthy, 5 * time.Second},
		"one raises the average":     {[][]float64{{17, 17, 17, 900}, nil}, Healthy, 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			opts := Options{Sample: time.Second, MaxSample: 5 * time.Second, SlowSyncs: Warning}
			start, facts := time.Now(), sound()
			m, err := new(probe).scrape(t.Context(), diskAfterFastSyncs(tc.seconds), opts)
			if err != nil {
				t.Fatal(err)
			}
			facts.Members[0].Metrics = m
			if got := Judge(facts, opts); got.Verdict != tc.want || time.Since(start) > tc.takes {
				t.Errorf("%s: %s after %s, want %s within %s: %+v", name, got.Verdict, time.Since(start), tc.want, tc.takes, got.Problems)
			}
			if got := Judge(facts, Options{}); got.Verdict != Healthy {
				t.Errorf("%s: the safety check of a repair finds %+v", name, got.Problems)
			}
		})
	}
}

func TestASlowDiskThatTurnsSlowerShowsItsPresentSpeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		doors := diskAfterFastSyncs([][]float64{slices.Repeat([]float64{30}, 5000), {200, 200, 200}})
		_, _ = doors.Scrape(t.Context(), "") // the syncs of 30 ms are then before the sample
		opts, facts := Options{Sample: time.Second, SlowSyncs: Warning}, sound()
		m, err := new(probe).scrape(t.Context(), doors, opts)
		if err != nil {
			t.Fatal(err)
		}
		facts.Members[0].Metrics = m
		if got := Judge(facts, opts).Problems; len(got) != 1 || !strings.Contains(got[0].Evidence, "200 ms on average") {
			t.Errorf("got %+v", got)
		}
		if got := Judge(facts, Options{SlowSyncs: Info}).Verdict; got != Degraded {
			t.Errorf("a note about the sample replaces the warning about the median: %s", got)
		}
	})
}

func TestReadsCoverTheSample(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		opts        Options
		each, takes time.Duration
		want        int
	}{
		"by default":     {Options{Sample: time.Minute}, 0, 0, DefaultReads},
		"a short sample": {Options{Sample: time.Second, SpreadReads: true}, 0, time.Second, DefaultReads},
		"a long sample":  {Options{Sample: time.Minute, SpreadReads: true}, time.Millisecond, time.Minute, 120},
		"slow reads":     {Options{Sample: time.Minute, SpreadReads: true}, 2 * time.Second, time.Minute, 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, got := time.Now(), 0
			for range readTurns(t.Context(), tc.opts) {
				time.Sleep(tc.each)
				got++
			}
			if got != tc.want || time.Since(start) != tc.takes {
				t.Errorf("%s: %d reads in %s, want %d in %s", name, got, time.Since(start), tc.want, tc.takes)
			}
		})
	}
}
