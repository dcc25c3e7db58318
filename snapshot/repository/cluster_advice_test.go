package repository

import (
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// A hint with only the newest cluster would lead to a restore of the wrong one.
func TestTheHintOffersEveryClusterOfARepository(t *testing.T) {
	t.Parallel()
	got := hint.Of(AdviseCluster(&AmbiguousError{Clusters: []string{"aa", "bb"}, Newest: "bb"}, "repo/latest"))
	if strings.Count(got, "repo/aa/latest") != 1 || strings.Count(got, "repo/bb/latest") != 1 {
		t.Errorf("got %q, want each cluster once", got)
	}
}
