package lookback

import (
	"testing"

	"github.com/etcdkit/etcdkit/health"
	"github.com/etcdkit/etcdkit/health/problem"
)

func TestANoteOnThePastYieldsUnlessItCanExplainAProblem(t *testing.T) {
	t.Parallel()
	one := func(s health.Severity, member string, code problem.Code) health.Problem {
		return find(s, member, code, "", "")[0]
	}
	stalls := one(health.Info, "m1", problem.RecentStalls)
	for name, tc := range map[string]struct {
		first, second health.Problem
		omitted       int
	}{
		"another note":            {one(health.Info, "", problem.TwoVoters), stalls, 0},
		"a certificate":           {one(health.Warning, "m1", problem.CertificateExpires), stalls, 1},
		"another member is slow":  {one(health.Warning, "m2", problem.SlowSyncs), stalls, 1},
		"its member is slow":      {one(health.Warning, "m1", problem.SlowSyncs), stalls, 0},
		"the leaders differ":      {one(health.Warning, "", problem.DifferentLeaders), stalls, 0},
		"a warning on the past":   {one(health.Warning, "m1", problem.FreePages), one(health.Warning, "m1", problem.RecentStalls), 0},
		"a note on the present":   {one(health.Warning, "m1", problem.FreePages), one(health.Info, "m1", problem.ClocksDiffer), 0},
		"a limit since the start": {one(health.Warning, "m1", problem.FreePages), one(health.Info, "m1", problem.CPULimitSinceStart), 1},
	} {
		kept, omitted := WithoutDistractions([]health.Problem{tc.first, tc.second})
		if omitted != tc.omitted || len(kept) != 2-omitted || kept[0].Code != tc.first.Code {
			t.Errorf("%s: kept %v and omitted %d, want to omit %d", name, kept, omitted, tc.omitted)
		}
	}
}
