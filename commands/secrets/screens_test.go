package secrets

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/secrets"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	screens.Check(t, "secrets-scan", output.Result{Simple: secretsView(scanResult{Report: sampleSecrets()}, secrets.DefaultFailOn(), nil, 10).Simple})
}

func TestTheFirstLineAgreesWithTheExitCode(t *testing.T) {
	t.Parallel()
	live := []secrets.Coverage{{Place: secrets.Live, Read: true}}
	plain := []secrets.Count{{Place: secrets.Live, State: secrets.Plain, Count: 1}}
	for want, tc := range map[string]struct {
		report secrets.Report
		failOn secrets.FailOn
		apiErr error
	}{
		"BAD: found 1 stored object without the required":                     {report: secrets.Report{Summary: plain}, failOn: secrets.DefaultFailOn()},
		"BAD: the configured keys do not decrypt 2 stored":                    {report: secrets.Report{NotOpened: 2}},
		"BAD: the API server":                                                 {report: secrets.Report{Places: live}, apiErr: errNoConfig},
		"UNKNOWN: the scan is incomplete: wal":                                {report: secrets.Report{Places: []secrets.Coverage{{Place: secrets.WAL}}}},
		"OK: --fail-on accepts 1 stored object in clear":                      {report: secrets.Report{Summary: plain}, failOn: secrets.FailOn{{State: secrets.Unknown}}},
		"OK: found no object without the required encryption (scanned: live)": {report: secrets.Report{Places: live}, failOn: secrets.DefaultFailOn()},
	} {
		var out strings.Builder
		secretsView(scanResult{Report: &tc.report}, tc.failOn, tc.apiErr, 0).Simple(&out)
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("want %q at the beginning of:\n%s", want, &out)
		}
	}
}

func TestABadVerdictIsNeverDone(t *testing.T) {
	t.Parallel()
	r := &secrets.Report{Summary: []secrets.Count{{Place: secrets.History, State: secrets.Stale, Count: 1}}}
	r.Conclude(secrets.Options{}, false)
	for state, isDone := range map[secrets.State]bool{secrets.Plain: true, secrets.Stale: false} {
		var out strings.Builder
		secretsView(scanResult{Report: r}, secrets.FailOn{{State: state}}, nil, 0).Simple(&out)
		if strings.Contains(out.String(), "done: ") != isDone || strings.Contains(out.String(), "BAD") == isDone {
			t.Errorf("--fail-on %s:\n%s", state, &out)
		}
	}
}

func TestAGoodVerdictSaysHowFarTheKeysWereChecked(t *testing.T) {
	t.Parallel()
	live := []secrets.Coverage{{Place: secrets.Live, Read: true}}
	used := map[secrets.Place]int{secrets.Live: 1}
	for ending, report := range map[string]secrets.Report{
		"--encryption-config FILE --decrypt-check": {Places: live, Keys: []secrets.KeyUse{{Counts: used}}},
		"add --decrypt-check":                      {Places: live, Keys: []secrets.KeyUse{{Provider: "kms:v2:vault", Counts: used, Configured: true}}},
		"encryption (scanned: live)":               {Places: live, Keys: []secrets.KeyUse{{Provider: "aescbc", Counts: used, Configured: true}}},
		"(scanned: live)":                          {Places: live, Keys: []secrets.KeyUse{{Provider: "kms:v2:vault", Counts: used, Configured: true}}, Opened: 1},
	} {
		if got := verdictLine(&report, secrets.DefaultFailOn(), nil); !strings.HasSuffix(got, ending) {
			t.Errorf("%q does not end with %q", got, ending)
		}
	}
}

func sampleSecrets() *secrets.Report {
	return &secrets.Report{
		Source: "/var/lib/etcd", Revision: 4200, Prefixes: []string{"/registry/"},
		Summary: []secrets.Count{
			{Resource: "secrets", Place: "live", State: secrets.Encrypted, Provider: "aescbc", Key: "key1", Count: 41},
			{Resource: "secrets", Place: "history", State: secrets.Plain, Count: 3},
		},
		Findings: []secrets.Finding{{Resource: "secrets", Namespace: "default", Name: "db-password", Place: "history", State: secrets.Plain, Revision: 17}},
		Keys:     []secrets.KeyUse{{Provider: "aescbc", Key: "key1", Counts: map[secrets.Place]int{secrets.Live: 41}}},
		Places:   []secrets.Coverage{{Place: secrets.Live, Read: true, Objects: 41}, {Place: secrets.History, Read: true, Objects: 3}},
	}
}
