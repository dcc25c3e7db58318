package verdict

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/test/support/factstest"
)

func TestAnExpiredAutomaticPeerCertificateIsOnlyANote(t *testing.T) {
	t.Parallel()
	for authority, want := range map[string]Verdict{"": Healthy, "a CA of the same name": Unhealthy} {
		facts := factstest.Sound()
		facts.Members[1].Certs = []cluster.Certificate{{Use: cluster.CertPeer, Subject: "O=etcd", Issuer: "O=etcd", NotAfter: factstest.Noon(), Authority: authority}}
		got := Judge(facts, cluster.Options{})
		if got.Verdict != want || strings.Contains(got.Problems[0].Advice.String(), "fixtures/peer") != (want == Healthy) {
			t.Errorf("signed by %q: %s, want %s: %+v", authority, got.Verdict, want, got.Problems)
		}
	}
}

func TestATLSErrorLeadsToNoRestoreAndNoReplacement(t *testing.T) {
	t.Parallel()
	for _, failing := range []int{1, 2} {
		facts := factstest.Sound()
		for i := range failing {
			m := &facts.Members[2-i]
			m.Reachable, m.Status, m.Reads, m.Metrics, m.Error, m.Cause = false, nil, nil, nil, "not trusted", cluster.CauseTLS
		}
		if failing == 2 {
			facts.Members[0].Reads = &cluster.Reads{Error: "timeout"}
		}
		for _, p := range Judge(facts, cluster.Options{}).Problems {
			for _, wrong := range []string{"Quorum is lost", "restore", "db rank", "replace", "member remove"} {
				if strings.Contains(p.Advice.String(), wrong) {
					t.Errorf("%s: %s", p.Evidence, p.Advice.String())
				}
			}
		}
	}
}
