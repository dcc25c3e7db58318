package snapshot

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

func TestPruneHasATableForEachCluster(t *testing.T) {
	first, second := sampleBackups()[0], sampleBackups()[0]
	first.ClusterID, second.ClusterID = "aa", "bb"
	p := &retention.Pruned{DryRun: true, Decisions: []*retention.Decision{{Backup: first, Keep: true}, {Backup: second}}}
	var out strings.Builder
	prunedResult(p).Simple(output.Screen(&out, 80))
	if !regexp.MustCompile(`^cluster aa.*\nACTION.*\nkeep.*\n\ncluster bb.*\nACTION.*\nwould delete`).MatchString(out.String()) {
		t.Error(&out)
	}
}
