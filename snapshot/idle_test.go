package snapshot_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// If nothing is written, the archive is still as new as the last look at the cluster.
func TestAnIdleClusterHasAFreshArchive(t *testing.T) {
	t.Parallel()
	l := newLogged(t, store.NewFolder(t.TempDir()))
	last := l.write(5)
	l.archive()
	end := l.timeOf(last)
	since, until := end.Add(time.Minute), end.Add(time.Hour)
	idle := changelog.Idle{
		ClusterID: l.first.ClusterID, Lineage: l.first.Lineage,
		Since: changelog.Mark{Revision: last, From: since, To: since}, Until: changelog.Mark{Revision: last, From: until, To: until},
	}
	other, later := idle, idle
	other.Lineage = "another"
	later.Since.Revision, later.Until.Revision = last+1, last+1
	for name, tc := range map[string]struct {
		idle  changelog.Idle
		fresh bool
	}{
		"of the end of the log":  {idle, true},
		"of another lineage":     {other, false},
		"of a revision after it": {later, false},
	} {
		if err := tc.idle.Store(t.Context(), l.repo); err != nil {
			t.Fatal(err)
		}
		want := error(nil)
		if !tc.fresh {
			want = repository.ErrTooOld
		}
		if f, err := repository.Age(t.Context(), l.repo, "", 2*time.Minute, 0, until.Add(time.Minute)); !errors.Is(err, want) {
			t.Errorf("%s: %+v, %v, want %v", name, f, err, want)
		}
		r, _, err := l.restore(repository.Moment{Time: until.Add(-time.Minute)})
		if (tc.fresh && (err != nil || r.SourceRevision != last)) || (!tc.fresh && !errors.Is(err, changelog.ErrTime)) {
			t.Errorf("%s: restored %+v, %v", name, r, err)
		}
		if _, _, err := l.restore(repository.Moment{Time: until.Add(time.Minute)}); !errors.Is(err, changelog.ErrTime) {
			t.Errorf("%s: a time after it: %v, want ErrTime", name, err)
		}
	}
}
