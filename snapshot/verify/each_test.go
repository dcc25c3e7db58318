package verify_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// slowStore takes a second for each object, and is unreachable from some time on.
type slowStore struct {
	store.Store
	downAt time.Time
}

func (s slowStore) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	time.Sleep(time.Second)
	if !time.Now().Before(s.downAt) {
		return nil, 0, store.ErrUnreachable
	}
	return s.Store.Get(ctx, key)
}

func TestSmallBackupsAreVerifiedSideBySide(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		bytes            int64
		level            repository.Level
		downAfter        time.Duration
		seconds, results int
	}{
		"small":           {1 << 20, repository.LevelStored, time.Hour, 4, 25},
		"large":           {17 << 20, repository.LevelStored, time.Hour, 25, 25},
		"a drill":         {1 << 20, repository.LevelRestored, time.Hour, 25, 25},
		"down at once":    {1 << 20, repository.LevelStored, 0, 1, 1}, // one that was begun has the result unknown
		"down on the way": {1 << 20, repository.LevelStored, 3 * time.Second, 3, 17},
	} {
		t.Run(name, func(t *testing.T) {
			opts := verify.Options{Level: tc.level, NoRecord: true, Scratch: t.TempDir(), Now: time.Now}
			synctest.Test(t, func(t *testing.T) {
				repo, start := repositorytest.New(), time.Now()
				var all []*repository.Backup
				for i := range 25 {
					m := repo.Add(t, time.Duration(i)*time.Hour, func(m *repository.Manifest) { m.SnapshotBytes = tc.bytes })
					all = append(all, &repository.Backup{Manifest: *m})
				}
				results, err := verify.Backups(t.Context(), slowStore{repo, start.Add(tc.downAfter)}, all, opts)
				isOf := func(v *repository.Verification, b *repository.Backup) bool { return v.Name == b.Name }
				if took := time.Since(start); took != time.Duration(tc.seconds)*time.Second || !slices.EqualFunc(results, all[:tc.results], isOf) {
					t.Errorf("%d results in %v, want the first %d in order, in %d s", len(results), took, tc.results, tc.seconds)
				}
				if isDown := tc.results < len(all); errors.Is(err, store.ErrUnreachable) != isDown || (err != nil && strings.Contains(err.Error(), "\n")) {
					t.Errorf("want one error only if the store is down, got %v", err)
				}
			})
		})
	}
}
