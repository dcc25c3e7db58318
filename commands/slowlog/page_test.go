package slowlog

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/slowlog"
)

func TestTheHeadlineNamesSyncsThatOnlyHealthHasSeen(t *testing.T) {
	t.Parallel()
	withSyncsOf := func(seconds float64) *health.Report {
		syncs := &health.Timing{SampleCount: 100, SampleP99Seconds: &seconds, TotalCount: 100, TotalP99Seconds: &seconds}
		member := health.Member{Name: "m1", Reachable: true, Status: &health.Status{}, Metrics: &health.Metrics{WALFsync: syncs}}
		report := health.Judge(health.Facts{Members: []health.Member{member}}, health.Options{})
		return &report
	}
	now := time.Date(2026, 3, 1, 10, 0, 5, 0, time.UTC)
	for name, tc := range map[string]struct {
		logged  etcdlog.Kind
		present *health.Report
		ending  string
	}{
		"slow syncs":     {etcdlog.SlowCall, withSyncsOf(0.2), "The health check finds slow disk syncs on m1."},
		"fast syncs":     {etcdlog.SlowCall, withSyncsOf(0.002), "do not show the cause."},
		"no cluster":     {etcdlog.SlowCall, nil, "do not show the cause."},
		"the log agrees": {etcdlog.SlowSync, withSyncsOf(0.2), "Likely cause: disk."},
	} {
		analysis := slowlog.NewAnalysis()
		analysis.Member("m1")(etcdlog.Event{Kind: tc.logged, Time: now, Took: 2 * time.Second})
		report, _ := analysis.Report()
		var page strings.Builder
		if err := writePage(&page, findings{Report: report}, tc.present, now); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(page.String(), tc.ending+"</h1>") {
			t.Errorf("%s: the headline does not end with %q", name, tc.ending)
		}
	}
}
