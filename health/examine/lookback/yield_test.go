package lookback

import (
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestANoteOnThePastYieldsUnlessItCanExplainAProblem(t *testing.T) {
	t.Parallel()
	one := func(s problem.Severity, member string, code problem.Code) problem.Problem {
		return find(s, member, code, "", "")[0]
	}
	stalls := one(problem.Info, "m1", problem.RecentStalls)
	for name, tc := range map[string]struct {
		first, second problem.Problem
		omitted       int
	}{
		"another note":            {one(problem.Info, "", problem.TwoVoters), stalls, 0},
		"a certificate":           {one(problem.Warning, "m1", problem.CertificateExpires), stalls, 1},
		"another member is slow":  {one(problem.Warning, "m2", problem.SlowSyncs), stalls, 1},
		"its member is slow":      {one(problem.Warning, "m1", problem.SlowSyncs), stalls, 0},
		"the leaders differ":      {one(problem.Warning, "", problem.DifferentLeaders), stalls, 0},
		"a warning on the past":   {one(problem.Warning, "m1", problem.FreePages), one(problem.Warning, "m1", problem.RecentStalls), 0},
		"a note on the present":   {one(problem.Warning, "m1", problem.FreePages), one(problem.Info, "m1", problem.ClocksDiffer), 0},
		"a limit since the start": {one(problem.Warning, "m1", problem.FreePages), one(problem.Info, "m1", problem.CPULimitSinceStart), 1},
	} {
		kept, omitted := WithoutDistractions([]problem.Problem{tc.first, tc.second})
		if omitted != tc.omitted || len(kept) != 2-omitted || kept[0].Code != tc.first.Code {
			t.Errorf("%s: kept %v and omitted %d, want to omit %d", name, kept, omitted, tc.omitted)
		}
	}
}

func TestAnOutageHidesNotesOnSlowness(t *testing.T) {
	t.Parallel()
	r := verdict.Report{Verdict: verdict.Healthy}
	r.Problems = append(find(problem.Warning, "m1", problem.SlowSyncs, "", ""), find(problem.Info, "m1", problem.SlowApplies, "", "")...)
	if got := ForScreen(r); len(got) != 2 {
		t.Errorf("without an outage: %v", got)
	}
	r.Verdict = verdict.Unhealthy
	if got := ForScreen(r); len(got) != 1 || got[0].Code != problem.SlowSyncs {
		t.Errorf("in an outage: %v", got)
	}
}
