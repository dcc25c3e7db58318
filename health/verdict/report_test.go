package verdict

import (
	"errors"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
)

func TestErr(t *testing.T) {
	warned := []problem.Problem{{Severity: problem.Warning}}
	for name, tc := range map[string]struct {
		report Report
		strict bool
		want   error
	}{
		"healthy":                          {Report{Verdict: Healthy}, true, nil},
		"degraded":                         {Report{Verdict: Degraded, Problems: warned}, false, nil},
		"degraded with strict":             {Report{Verdict: Degraded, Problems: warned}, true, ErrUnhealthy},
		"unhealthy":                        {Report{Verdict: Unhealthy}, false, ErrUnhealthy},
		"unknown":                          {Report{Verdict: Unknown, Problems: warned}, false, ErrUnknown},
		"a warning with strict, and a gap": {Report{Verdict: Unknown, Problems: warned}, true, ErrUnhealthy},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tc.report.Err(tc.strict); !errors.Is(got, tc.want) || (got == nil) != (tc.want == nil) {
				t.Errorf("Err = %v, want %v", got, tc.want)
			}
		})
	}
}
