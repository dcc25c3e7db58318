package health

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/problem"
	"github.com/etcdkit/etcdkit/health/verdict"
)

func TestAnUnknownVerdictInAPipeHasItsReason(t *testing.T) {
	t.Parallel()
	r := verdict.Report{
		Verdict: verdict.Unknown,
		Gaps:    []problem.Gap{{Group: problem.GroupQuota, Reason: "no metrics", Required: true}},
	}
	if line := changeLine(r); !strings.Contains(line, "cannot check quota: no metrics") {
		t.Error(line)
	}
}
