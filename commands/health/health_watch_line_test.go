package health

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health"
)

func TestAnUnknownVerdictInAPipeHasItsReason(t *testing.T) {
	t.Parallel()
	r := health.Report{Verdict: health.Unknown}
	r.Gaps = []health.Gap{{Check: health.KindQuota, Reason: "no metrics", Required: true}}
	if line := changeLine(r); !strings.Contains(line, "cannot check quota: no metrics") {
		t.Error(line)
	}
}
