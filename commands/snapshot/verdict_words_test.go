package snapshot

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

func TestAVerdictIsNoBetterThanItsFindings(t *testing.T) {
	t.Parallel()
	intact := func(withoutQuorum bool) []*repository.Verification {
		return []*repository.Verification{{OK: true, Result: repository.ResultOK, Doubt: (&repository.Manifest{Quorum: !withoutQuorum}).Doubt()}}
	}
	for name, result := range map[string]output.Result{
		"a backup without quorum":            verifyResult(intact(true), true),
		"a cluster that lost data":           verifyResult(intact(false), false),
		"a wrong clock":                      ageResult(&repository.Freshness{OK: true, MaxSeconds: 60, Notes: []string{"clock"}}),
		"a change log without its beginning": chainResult([]*verify.Link{{Result: repository.ResultOK, Warning: "missing"}}, true),
	} {
		var text strings.Builder
		result.Simple(output.Screen(&text, 80))
		if got := text.String(); strings.Contains(got, "OK") || !strings.Contains(got, "WARNING") {
			t.Errorf("%s: want a warning in place of OK:\n%s", name, got)
		}
	}
}
