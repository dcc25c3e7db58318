package verdict

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestARetentionIsAdvisedOnlyIfTheSettingsLackIt(t *testing.T) {
	t.Parallel()
	for retention, want := range map[string]bool{"": true, "0": true, "0s": true, "1h": false, "10": false} {
		facts := factstest.Sound()
		facts.Local.Node.EtcdFlags = map[string]string{"auto-compaction-retention": retention}
		m := &facts.Members[0]
		m.Status.QuotaBytes, m.Status.SizeBytes, m.Status.InUseBytes = 100<<20, 99<<20, 99<<20
		m.Metrics = &cluster.Metrics{Last: factstest.Page(t, metricRevision+" 9000\n"+metricCompactedAt+" 0\n"+metricKeys+" 10\n")}
		namesFlag := func(p problem.Problem) bool {
			return strings.Contains(p.Advice.String(), "--auto-compaction-retention")
		}
		if problems := Judge(facts, cluster.Options{}).Problems; slices.ContainsFunc(problems, namesFlag) != want {
			t.Errorf("with %q: %+v", retention, problems)
		}
	}
}
