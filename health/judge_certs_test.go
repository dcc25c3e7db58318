package health

import (
	"strings"
	"testing"
)

func TestAnExpiredAutomaticPeerCertificateIsOnlyANote(t *testing.T) {
	t.Parallel()
	for authority, want := range map[string]Verdict{"": Healthy, "a CA of the same name": Unhealthy} {
		facts := sound()
		facts.Members[1].Certs = []Certificate{{Use: certPeer, Subject: "O=etcd", Issuer: "O=etcd", NotAfter: noon, authority: authority}}
		got := Judge(facts, Options{})
		if got.Verdict != want || strings.Contains(got.Problems[0].Advice.String(), "fixtures/peer") != (want == Healthy) {
			t.Errorf("signed by %q: %s, want %s: %+v", authority, got.Verdict, want, got.Problems)
		}
	}
}

func TestATLSErrorLeadsToNoRestoreAndNoReplacement(t *testing.T) {
	t.Parallel()
	for _, failing := range []int{1, 2} {
		facts := sound()
		for i := range failing {
			m := &facts.Members[2-i]
			m.Reachable, m.Status, m.Reads, m.Metrics, m.Error, m.cause = false, nil, nil, nil, "not trusted", causeTLS
		}
		if failing == 2 {
			facts.Members[0].Reads = &Reads{Error: "timeout"}
		}
		for _, p := range Judge(facts, Options{}).Problems {
			for _, wrong := range []string{"Quorum is lost", "restore", "db rank", "replace", "member remove"} {
				if strings.Contains(p.Advice.String(), wrong) {
					t.Errorf("%s: %s", p.Evidence, p.Advice.String())
				}
			}
		}
	}
}
