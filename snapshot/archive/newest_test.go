package archive_test

import (
	"testing"

	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/snapshot/archive"
)

// newest returns the segment with which the log ends, of any lineage. revision is that of the cluster.
func newest(t *testing.T, repo store.Store, revision int64) *archive.Manifest {
	t.Helper()
	objects, err := repo.List(t.Context(), archive.Folder(cluster))
	fail(t, err)
	m, err := (&archive.Log{Repository: repo, ClusterID: cluster}).NewestIn(t.Context(), objects, revision)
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
			m = &archive.Manifest{}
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
