package snapshot

import (
	"context"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/need"
)

// countedBucket counts the objects that are read.
type countedBucket struct {
	store.Store
	reads atomic.Int64
}

func (b *countedBucket) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	b.reads.Add(1)
	return b.Store.Get(ctx, key)
}

// saveUnproven saves an encrypted backup of a cluster without Kubernetes every hour, and returns the names.
func (s *simulation) saveUnproven(repo store.Store, n int) (names []string) {
	s.kubernetes, s.encrypted = false, true
	for range n {
		s.write()
		names = append(names, s.save(repo, SaveOptions{}, true).Name)
		time.Sleep(time.Until(time.Now().Add(time.Hour).Truncate(time.Hour)))
	}
	return names
}

// pruneHours keeps the backups of some hours, and returns the names of the deleted ones.
func (s *simulation) pruneHours(repo store.Store, hours int) (deleted []string) {
	p, err := retention.Prune(s.Context(), repo, retention.PruneOptions{Within: time.Duration(hours) * time.Hour, Now: time.Now})
	s.must(err)
	for _, d := range p.Decisions {
		if d.Deleted {
			deleted = append(deleted, d.Backup.Name)
		}
	}
	return deleted
}

func TestLongTenTimesTheUnprovenBackupsNeedNoMoreRequests(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	reads := func(n int) map[string]int64 {
		reads := map[string]int64{}
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 0)
			names, repo := s.saveUnproven(s.repo, n), &countedBucket{Store: s.repo}
			s.saveUnproven(repo, 1)
			reads["save"] = repo.reads.Swap(0)
			if deleted := s.pruneHours(repo, n-1); !slices.Equal(deleted, names[:2]) {
				t.Errorf("deleted %q, want the two oldest", deleted)
			}
			reads["prune"] = repo.reads.Swap(0)
			_, err := repository.Age(t.Context(), repo, "", 0, 0, time.Now())
			s.must(err)
			reads["age"] = repo.reads.Swap(0)
			latest, err := repository.OpenBackup(t.Context(), repo, "", "latest", repository.OpenOptions{})
			s.must(err)
			defer latest.Close()
			reads["restore latest"] = repo.reads.Swap(0)
		})
		return reads
	}
	few, many := reads(40), reads(400)
	// Readers look for lost data in a fixed number of samples. Among few backups, one more of them is among the newest, and is not read twice.
	sharedSamples := map[string]int64{"age": 1, "restore latest": 1}
	for command := range few {
		if many[command] > few[command]+sharedSamples[command] {
			t.Errorf("%s reads %d objects instead of %d", command, many[command], few[command])
		}
	}
}

// Neither the oldest nor the newest backups show the rollback, because the cluster has overtaken its earlier history.
func TestAPruneOfUnprovenBackupsKeepsAnEarlierHistory(t *testing.T) {
	t.Parallel()
	for _, canRead := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 0)
			s.saveUnproven(s.repo, 20)
			s.now = s.now.back(s.now.revision - 6)
			if !canRead {
				s.saveUnproven(putOnly{s.repo}, 40)
			}
			s.saveUnproven(s.repo, 50)
			if deleted := s.pruneHours(s.repo, len(s.backups)-2); len(deleted) > 0 {
				t.Errorf("the writer can read: %t; deleted %q", canRead, deleted)
			}
		})
	}
}

// One host is gone, two save with their files, and all keys were deleted once.
func TestLongKeptFilesAndKeysNeedNoMoreRequests(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	reads := func(n int) (count int64) {
		synctest.Test(t, func(t *testing.T) {
			s := newSimulation(t, 0)
			s.kubernetes, s.host = true, "gone"
			opts := SaveOptions{Include: Include{Paths: []string{"/ca.key"}, Root: fstest.MapFS{"ca.key": {}}}}
			var names []string
			for i := range n {
				s.write()
				names = append(names, s.save(s.repo, opts, true).Name)
				s.host = []string{"cp1", "cp2"}[i%2]
				if i == 1 {
					s.deleteKeys()
				}
				time.Sleep(time.Until(time.Now().Add(time.Hour).Truncate(time.Hour)))
			}
			repo := &countedBucket{Store: s.repo}
			if deleted := s.pruneHours(repo, n-4); !slices.Equal(deleted, names[2:4]) {
				t.Errorf("deleted %q, want %q", deleted, names[2:4])
			}
			count = repo.reads.Load()
		})
		return count
	}
	if few, many := reads(50), reads(500); many > few {
		t.Errorf("prune reads %d objects instead of %d", many, few)
	}
}
