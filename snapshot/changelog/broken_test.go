package changelog_test

import (
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/timeline"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// An earlier lineage has the data that an emptied cluster has lost, so it is checked until it is superseded.
func TestTheEndOfAnEarlierLineageIsChecked(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		segment      int
		key          func(*changelog.Manifest) string // that is deleted
		idle, pruned bool
		last, broken int64 // 0 without a window
	}{
		"the first data":    {segment: 0, key: (*changelog.Manifest).DataKey, last: 10, broken: 40},
		"the last data":     {segment: 2, key: (*changelog.Manifest).DataKey, last: 30, broken: 40},
		"a middle manifest": {segment: 1, key: (*changelog.Manifest).Key, last: 20, broken: 40},
		"the last manifest": {segment: 2, key: (*changelog.Manifest).Key, idle: true, last: 30, broken: 40},
		"pruned":            {segment: 0, key: (*changelog.Manifest).Key, idle: true, pruned: true},
	} {
		repo := store.NewFolder(t.TempDir())
		fail(t, repo.Delete(t.Context(), tc.key(stored(t, repo, "old")[tc.segment])))
		if end := (changelog.Mark{Revision: 40}); tc.idle {
			fail(t, changelog.Idle{ClusterID: cluster, Lineage: "new", Earlier: []changelog.Idle{{Lineage: "old", Since: end, Until: end}}}.Store(t.Context(), repo))
		}
		if tc.pruned {
			changelog.RecordPruned(t.Context(), repo, cluster, 20, "old")
		}
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		bases := []timeline.Backup{{Name: "a", Lineage: "old", Latest: 10, Completed: start}, {Name: "b", Lineage: "new", Latest: 2, Completed: start.Add(time.Hour)}}
		all, err := repositorytest.Windows(t.Context(), repo, cluster, objects, bases, nil)
		fail(t, err)
		if w := append(all, changelog.Window{})[0]; w.Last != tc.last || w.BrokenUpTo != tc.broken {
			t.Errorf("%s: %+v; want a window up to %d, broken up to %d", name, all, tc.last, tc.broken)
		}
	}
}

// A record of pruning is not copied to a repository that keeps more, where it would explain a lost segment.
func TestPruningTheSourceDoesNotExcuseALossInItsCopy(t *testing.T) {
	t.Parallel()
	from, to := store.NewFolder(t.TempDir()), store.NewFolder(t.TempDir())
	all := stored(t, from, "l")
	copyLog := func() {
		_, err := (&changelog.Log{Repository: from, ClusterID: cluster}).Copy(t.Context(), changelog.CopyOptions{From: from, To: to, Now: start})
		fail(t, err)
	}
	list := func(repo store.Store) []store.Object {
		objects, err := repo.List(t.Context(), changelog.Folder(cluster))
		fail(t, err)
		return objects
	}
	copyLog()
	_, err := changelog.Trim(t.Context(), from, cluster, list(from), changelog.TrimOptions{UpTo: 35, Lineages: []string{"l"}})
	fail(t, err)
	fail(t, to.Delete(t.Context(), all[0].Key()))
	copyLog()
	bases := []timeline.Backup{{Name: "a", Lineage: "l", Latest: 10, FromArchiver: true, FirstBase: true}, {Name: "b", Lineage: "l", Latest: 35}}
	if w, err := repositorytest.Windows(t.Context(), to, cluster, list(to), bases, nil); err != nil || len(w) != 1 || w[0].MissingBefore == 0 {
		t.Errorf("%+v, %v; want a gap before the window", w, err)
	}
}
