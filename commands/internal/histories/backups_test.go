package histories

import (
	"slices"
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Only the later of two backups records that their histories differ, and a cluster can return to the older one. Selecting a history
// therefore looks in both directions.
func TestTheNewestBackupDecidesWhichHistoriesAreOthers(t *testing.T) {
	t.Parallel()
	backup := func(lineage string, apart ...string) *repository.Backup {
		return &repository.Backup{Manifest: repository.Manifest{Lineage: lineage, Apart: apart}}
	}
	a, b, unproven := backup("a"), backup("b", "a"), backup("c")
	for name, tc := range map[string]struct {
		all  []*repository.Backup
		want []string
	}{
		"a rollback":                 {[]*repository.Backup{a, b}, []string{"a"}},
		"a rollback that was undone": {[]*repository.Backup{a, b, a}, []string{"b"}},
		"an unproven lineage":        {[]*repository.Backup{a, b, unproven}, []string{"a"}},
	} {
		if got := otherHistories(tc.all); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
