package repository

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// A hint with only the newest cluster would lead to a restore of the wrong one.
func TestTheHintOffersEveryClusterOfARepository(t *testing.T) {
	t.Parallel()
	got := hint.Of(AdviseCluster(&AmbiguousError{Clusters: []string{"aa", "bb"}}, "repo/latest"))
	if strings.Count(got, "repo/aa/latest") != 1 || strings.Count(got, "repo/bb/latest") != 1 {
		t.Errorf("got %q, want each cluster once", got)
	}
}

func TestEndpointsSelectAClusterOnlyWithoutDoubt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		a, b, given, host string
		found             bool
	}{
		"one matches":              {"https://a:1", "https://b:1", "a:1", "there", true},
		"restored in place":        {"a:1", "a:1", "a:1", "here", false},
		"the other is unreadable":  {"a:1", "", "a:1", "here", false},
		"loopback of this host":    {"127.0.0.1:1", "b:1", "127.0.0.1:1", "here", true},
		"loopback of another host": {"127.0.0.1:1", "b:1", "127.0.0.1:1", "there", false},
	} {
		e := &AmbiguousError{Clusters: []string{"aa", "bb"}}
		for i, endpoint := range strings.Fields(tc.a + " " + tc.b) {
			e.backups = append(e.backups, &Backup{Schema: 1, ClusterID: e.Clusters[i], Endpoint: endpoint, Writer: Writer{Host: "here"}})
		}
		if got := e.SavedFrom([]string{tc.given}, tc.host); (got != nil) != tc.found {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
