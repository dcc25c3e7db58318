package changelog_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// newest returns the segment with which the log ends, of any lineage. revision is that of the cluster.
func newest(t *testing.T, repo store.Store, revision int64) *changelog.Manifest {
	t.Helper()
	objects, err := repo.List(t.Context(), changelog.Folder(cluster))
	fail(t, err)
	m, err := (&changelog.Log{Repository: repo, ClusterID: cluster}).NewestIn(t.Context(), objects, revision)
	fail(t, err)
	return m
}

func TestTheEndOfTheLogIsFound(t *testing.T) {
	t.Parallel()
	repo := store.NewFolder(t.TempDir())
	find := func(name string, revision, want int64) {
		t.Helper()
		m := newest(t, repo, revision)
		if m == nil {
			m = &changelog.Manifest{}
		}
		if m.Last != want {
			t.Errorf("%s: the log ends at revision %d, want %d", name, m.Last, want)
		}
	}
	find("no log", 100, 0)
	all := stored(t, repo, "l")
	find("a short pause", 45, 40)
	find("a long pause", 1_000_000, 40)
	// A writer that was paused stores an old segment now.
	fail(t, copyTo(t.Context(), repo, all[0].Key(), all[0].Key()))
	find("a late segment", 45, 40)
}
