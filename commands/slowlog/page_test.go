package slowlog

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/etcdlog"
	"github.com/etcdkit/etcdkit/health/slowlog"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestTheHeadlineNamesSyncsThatOnlyHealthHasSeen(t *testing.T) {
	t.Parallel()
	withSyncsOf := func(seconds float64) *verdict.Report {
		syncs := &cluster.Timing{SampleCount: 100, SampleP99Seconds: &seconds, TotalCount: 100, TotalP99Seconds: &seconds}
		member := cluster.Member{Name: "m1", Reachable: true, Status: &cluster.Status{}, Metrics: &cluster.Metrics{WALFsync: syncs}}
		report := verdict.Judge(cluster.Facts{Members: []cluster.Member{member}}, cluster.Options{})
		return &report
	}
	now := time.Date(2026, 3, 1, 10, 0, 5, 0, time.UTC)
	for name, tc := range map[string]struct {
		logged  etcdlog.Kind
		present *verdict.Report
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
