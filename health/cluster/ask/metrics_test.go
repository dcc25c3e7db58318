package ask

import (
	"context"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestMetricsPage(t *testing.T) {
	pages := []string{"http://b:2381/metrics", "http://[::1]:2381"}
	for url, want := range map[string]string{
		"https://a:2379":         "https://a:2379/metrics",
		"a:2379":                 "http://a:2379/metrics",
		"https://b:2379":         "http://b:2381/metrics",
		"https://[::1]:2379":     "http://[::1]:2381/metrics",
		"unix://localhost:1.000": "",
	} {
		got, err := metricsPage(url, pages)
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", url, got, err, want)
		}
	}
}

// Members on one host have different metrics pages.
func TestMetricsPagesOfMembersOnOneHost(t *testing.T) {
	named := []string{"h:2379=http://h:2381", "H:22379=http://h:22381/m"}
	for url, want := range map[string]string{"https://h:2379": "http://h:2381/metrics", "http://h:22379": "http://h:22381/m", "http://h:32379": "http://h:32379/metrics"} {
		if got, err := metricsPage(url, named); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", url, got, err, want)
		}
	}
	if got, err := metricsPage("http://h:2379", []string{"http://h:2381", "http://h:22381"}); err == nil || hint.Of(err) != "assign a page to the member with --metrics-urls h:2379=URL" {
		t.Errorf("got %q, %v; want an error for an ambiguous page", got, err)
	}
	if got, err := metricsPage("http://h:2379", []string{"http://h:22379/metrics", "http://h:2379/metrics"}); got != "http://h:2379/metrics" || err != nil {
		t.Errorf("got %q, %v; want the page with the member's port", got, err)
	}
}

// A repeated check waits for no sample.
func TestEarlierMetricsBeginTheSample(t *testing.T) {
	t.Parallel()
	read := 0
	access := Access{Scrape: func(context.Context, string) (cluster.Samples, error) {
		read++
		return factstest.Page(t, factstest.PageBefore), nil
	}}
	p := &probe{ID: 7}
	first, err := p.scrape(t.Context(), access, cluster.Options{Sample: time.Millisecond})
	if err != nil || read != 2 {
		t.Fatalf("%d readings, %v", read, err)
	}
	earlier := &cluster.Facts{Members: []cluster.Member{{ID: 6}, {ID: 7, Metrics: first}}}
	next, err := p.scrape(t.Context(), access, cluster.Options{Sample: time.Hour, Previous: earlier})
	if err != nil || read != 3 || next.SampleSeconds <= 0 {
		t.Errorf("%d readings, %v: %+v; want one more", read, err, next)
	}
}
