package health

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
)

func TestANextStepIsShownOnce(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	writeProblems(&out, []problem.Problem{
		{Severity: problem.Critical, Member: "m1", Group: problem.GroupAlarms, Evidence: "NOSPACE", Next: "recover"},
		{Severity: problem.Warning, Member: "m1", Group: problem.GroupReads, Evidence: "slow", Next: "measure"},
		{Severity: problem.Warning, Member: "m2", Group: problem.GroupQuota, Evidence: "90% used", Next: "recover"},
	})
	const want = "\ncritical m1: NOSPACE\nwarning  m2: 90% used\n  next: recover\n\nwarning  m1: slow\n  next: measure\n"
	if out.String() != want {
		t.Errorf("got%swant%s", out.String(), want)
	}
}
