package health

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health"
)

func TestANextStepIsShownOnce(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	writeProblems(&out, []health.Problem{
		{Severity: health.Critical, Member: "m1", Check: health.KindAlarms, Evidence: "NOSPACE", Next: "recover"},
		{Severity: health.Warning, Member: "m1", Check: health.KindReads, Evidence: "slow", Next: "measure"},
		{Severity: health.Warning, Member: "m2", Check: health.KindQuota, Evidence: "90% used", Next: "recover"},
	})
	const want = "\ncritical m1: NOSPACE\nwarning  m2: 90% used\n  next: recover\n\nwarning  m1: slow\n  next: measure\n"
	if out.String() != want {
		t.Errorf("got%swant%s", out.String(), want)
	}
}
