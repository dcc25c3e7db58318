package health_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdkit/etcdkit/test/support/clitest"
)

func TestTheFlagsDecideAboutAFewSlowSyncs(t *testing.T) {
	t.Parallel()
	s := clitest.NewSession(t)
	var slow atomic.Int64
	metrics := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		const page = `# TYPE %[1]s histogram
%[1]s_bucket{le="0.001"} 1000
%[1]s_bucket{le="0.128"} 1000
%[1]s_bucket{le="0.256"} %[2]d
%[1]s_count %[2]d
%[1]s_sum %[3]d
`
		n := slow.Add(5)
		fmt.Fprintf(w, page, "etcd_disk_wal_fsync_duration_seconds", 1000+n, n/5)
	}))
	defer metrics.Close()
	for flags, texts := range map[string][]string{
		"":                               {"DEGRADED", "took 200 ms on average", "disk check", "254.7 ms (of 5)", "ROUND TRIP"},
		"--sample 1ms --max-latency 1ns": {"DEGRADED", "linearizable reads take", "the disk is slow or the CPU is busy"},
		"--sample 1ms --min-events 50":   {"HEALTHY"},
		"--sample 1ms --wait 1m":         {"HEALTHY", "syncs are slow"},
	} {
		got := s.Run(strings.Fields("health -o wide --max-latency 1m --metrics-urls " + metrics.URL + " " + flags)...)
		for _, want := range texts {
			if got.Code != 0 || !strings.Contains(got.Out, want) {
				t.Errorf("%q: want %q in %+v", flags, want, got)
			}
		}
		if strings.Count(got.Out, "disk check") > 1 {
			t.Errorf("%q: the step is repeated in %+v", flags, got)
		}
	}
}
