package retention_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

func TestForceDeletesNoLockedOrUnreadableBackup(t *testing.T) {
	t.Parallel()
	repo := repositorytest.New()
	locked, unreadable := repo.Add(t, 2*time.Hour, nil), repo.Add(t, time.Hour, nil)
	repo.Locks[locked.ClusterID+"/"+locked.Data] = store.Lock{Until: time.Now().Add(time.Hour)}
	repo.Objects[repositorytest.ManifestKey(unreadable)] = []byte("{")
	for _, name := range []string{locked.Name, unreadable.Name} {
		_, err := retention.Delete(t.Context(), repo, retention.DeleteOptions{Names: []string{name}, Force: true, Now: time.Now, Runs: repository.Runs{Dir: t.TempDir()}})
		if !errors.Is(err, retention.ErrProtected) || len(repo.Objects) != 4 {
			t.Errorf("%s: %v, and %d of 4 objects are left", name, err, len(repo.Objects))
		}
	}
}

func TestABackupCountsAsDeletedOnceItsManifestIsGone(t *testing.T) {
	t.Parallel()
	repo := repositorytest.New()
	m := repo.Add(t, time.Hour, nil)
	repo.Errs["Delete "+m.ClusterID+"/"+m.Data] = store.ErrDenied
	p, err := retention.Delete(t.Context(), repo, retention.DeleteOptions{Names: []string{m.Name}, Force: true, Now: time.Now, Runs: repository.Runs{Dir: t.TempDir()}})
	if !errors.Is(err, store.ErrDenied) || !p.Decisions[0].Deleted {
		t.Errorf("got %v, want a deleted backup and the error of the store", err)
	}
}
