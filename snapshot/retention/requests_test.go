package retention_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

// hourly is a repository with a backup for each hour, which counts its reads. A question about a lock takes a second.
type hourly struct {
	*repositorytest.Memory
	all   []*repository.Manifest // oldest first
	reads atomic.Int64
}

func newHourly(t *testing.T, n int, change func(i int, m *repository.Manifest)) *hourly {
	t.Helper()
	h := &hourly{Memory: repositorytest.New()}
	for i := range n {
		h.all = append(h.all, h.Add(t, time.Duration(n-i)*time.Hour, func(m *repository.Manifest) {
			m.Revision = int64(1000 + i)
			if change != nil {
				change(i, m)
			}
		}))
	}
	return h
}

func (h *hourly) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	h.reads.Add(1)
	return h.Memory.Get(ctx, key)
}

func (h *hourly) Locked(ctx context.Context, key string) (store.Lock, error) {
	time.Sleep(time.Second)
	return h.Memory.Locked(ctx, key)
}

func (h *hourly) verify(t *testing.T, i int, level repository.Level) {
	t.Helper()
	v := &repository.Verification{Name: h.all[i].Name, Result: repository.ResultOK, OK: true, Level: level, At: time.Now()}
	h.PutJSON(t, repositorytest.ClusterID+"/"+v.RecordName(), v)
}

func (h *hourly) delete(t *testing.T, i int) error {
	t.Helper()
	_, err := retention.Delete(t.Context(), h, retention.DeleteOptions{Names: []string{h.all[i].Name}, DryRun: true, Now: time.Now})
	return err
}

func TestDeletingABackupReadsOnlyItsNeighborsAndTheNewest(t *testing.T) {
	t.Parallel()
	const n, toDelete = 200, 50
	for name, tc := range map[string]struct {
		change   func(i int, m *repository.Manifest)
		verified map[int]repository.Level
		refusal  string
		most     int64 // reads
	}{
		"an ordinary one": {most: 6},
		"without proof": {most: 8, change: func(i int, m *repository.Manifest) {
			m.Lineage, m.UndisputedSince = m.Name, "0"
			m.Fingerprint = &repository.Fingerprint{Below: int64(1001 + i), Keys: []string{"2 2 1 a -"}}
		}},
		"a marked one":        {most: 6, refusal: "marked with --keep", change: func(i int, m *repository.Manifest) { m.Keep = i == toDelete }},
		"an earlier verified": {most: 10, verified: map[int]repository.Level{toDelete: repository.LevelDecoded, 120: repository.LevelDecoded}},
		"the newest verified": {most: 10, refusal: "newest verified", verified: map[int]repository.Level{toDelete: repository.LevelDecoded, 120: repository.LevelStored}},
		"an earlier examined": {most: n, change: func(i int, m *repository.Manifest) { m.Examined = i <= 120 }},
		"the newest examined": {most: n, refusal: "checked content", change: func(i int, m *repository.Manifest) { m.Examined = i <= toDelete }},
		"the end of an earlier history": {most: n, refusal: "newest good backup", change: func(i int, m *repository.Manifest) {
			if i > toDelete {
				m.Lineage, m.Revision = "later", int64(i)
			}
		}},
		"the evidence of a rollback": {most: n, refusal: "seem to belong to a later history", change: func(i int, m *repository.Manifest) {
			if i < toDelete {
				m.Lineage = "earlier"
			} else if i == toDelete {
				m.Revision = 5
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := newHourly(t, n, tc.change)
				for i, level := range tc.verified {
					h.verify(t, i, level)
				}
				err := h.delete(t, toDelete)
				if isRefused := errors.Is(err, retention.ErrProtected); (err != nil || tc.refusal != "") && (!isRefused || tc.refusal == "" || !strings.Contains(err.Error(), tc.refusal)) {
					t.Errorf("got %v, want the refusal %q", err, tc.refusal)
				}
				if reads := h.reads.Load(); reads > tc.most {
					t.Errorf("%d reads, want at most %d", reads, tc.most)
				}
			})
		})
	}
}

func TestAPruneAsksForLocksSideBySide(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHourly(t, 2+store.AtOnce, nil)
		h.Locks[repositorytest.ManifestKey(h.all[5])] = store.Lock{LegalHold: true}
		start := time.Now()
		_, err := retention.Prune(t.Context(), h, retention.PruneOptions{Last: 1, Now: time.Now})
		if rounds := time.Since(start) / time.Second; err != nil || rounds != 4 || len(h.Objects) != 4 {
			t.Errorf("%v, %d rounds and %d objects; want 4 rounds, and two backups", err, rounds, len(h.Objects))
		}
	})
}
