package retention_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
)

const day = 24 * time.Hour

// job saves hourly backups that have no proof, and prunes after each.
type job struct {
	*repositorytest.Memory
	t      *testing.T
	policy retention.Policy
}

func (j job) save(revision int64, keys ...string) *repository.Manifest {
	j.t.Helper()
	time.Sleep(time.Hour)
	m := j.Add(j.t, 0, func(m *repository.Manifest) {
		m.Lineage, m.Revision, m.Fingerprint = m.Name, revision, &repository.Fingerprint{Below: revision + 1, Keys: keys}
	})
	j.prune()
	return m
}

func (j job) prune() {
	j.t.Helper()
	if _, err := retention.Prune(j.t.Context(), j, retention.PruneOptions{Policy: j.policy, Now: time.Now}); err != nil {
		j.t.Fatal(err)
	}
}

func (j job) want(revisions ...int64) {
	j.t.Helper()
	all, err := repository.List(j.t.Context(), j, "")
	var got []int64
	for _, b := range all {
		got = append(got, b.Revision)
	}
	if err != nil || !slices.Equal(got, revisions) {
		j.t.Errorf("the backups have the revisions %d, want %d; %v", got, revisions, err)
	}
}

func runJob(t *testing.T, policy retention.Policy, run func(*testing.T, job)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { run(t, job{repositorytest.New(), t, policy}) })
}

func TestTheEvidenceOfAContradictionIsKept(t *testing.T) {
	runJob(t, retention.Policy{Last: 2}, func(t *testing.T, j job) {
		for _, revision := range []int64{20, 21, 22, 4, 44, 45, 46} {
			j.save(revision)
		}
		j.want(21, 22, 4, 45, 46)
		all, _ := repository.List(t.Context(), j, "")
		_, err := retention.Delete(t.Context(), j, retention.DeleteOptions{Names: []string{all[2].Name}, Now: time.Now})
		if !errors.Is(err, retention.ErrProtected) {
			t.Errorf("deleting the evidence: got %v, want a refusal", err)
		}
		if _, err := retention.Prune(t.Context(), j, retention.PruneOptions{Last: 1, Lineage: all[0].Lineage, Now: time.Now}); err != nil {
			t.Error(err)
		}
		j.want(22, 4, 45, 46)
	})
}

func TestAnUnreadableBackupMayBeTheEvidence(t *testing.T) {
	runJob(t, retention.Policy{Last: 2}, func(_ *testing.T, j job) {
		j.save(21)
		j.save(22)
		j.Errs["Get "+repositorytest.ManifestKey(j.save(4))] = errors.New("timeout")
		for revision := range int64(4) {
			j.save(44 + revision)
		}
		clear(j.Errs)
		j.prune()
		j.want(21, 22, 4, 46, 47)
	})
}

func TestTheLastBackupBeforeAllKeysVanishStaysForAMonth(t *testing.T) {
	runJob(t, retention.Policy{Last: 2}, func(_ *testing.T, j job) {
		const old, reinstalled = "2 2 1 a -", "50 50 1 b -"
		for revision := range int64(3) {
			j.save(10+revision, old)
		}
		for days := range int64(31) {
			j.save(60+days, reinstalled)
			if days == 28 {
				j.want(12, 87, 88)
			}
			time.Sleep(day)
		}
		j.want(89, 90)
	})
}

func TestKeysThatNeverLastKeepOnlyTheFirstAndTheNewestBackup(t *testing.T) {
	runJob(t, retention.Policy{Last: 2}, func(_ *testing.T, j job) {
		for revision := int64(10); revision < 15; revision++ {
			j.save(revision, fmt.Sprintf("%d %[1]d 1 a -", revision))
		}
		j.want(10, 13, 14)
	})
}

// The cluster does not change for a month. Each day has a verification, and each run of the job an "unchanged" record.
func TestRecordsOfAQuietClusterStayFew(t *testing.T) {
	runJob(t, retention.Policy{Within: 7 * day}, func(t *testing.T, j job) {
		j.save(4)
		j.save(4)
		m := j.save(5)
		for range 30 {
			time.Sleep(day)
			v := repository.Verification{Name: m.Name, At: time.Now().UTC(), OK: true, Result: repository.ResultOK, Level: repository.LevelDecoded}
			j.PutJSON(t, m.ClusterID+"/"+v.RecordName(), v)
			j.PutJSON(t, m.ClusterID+"/"+repository.BaseName(time.Now(), 1, "00000002")+repository.SeenSuffix, repository.Seen{At: time.Now(), Backup: m.Name})
			if _, err := retention.Prune(t.Context(), j, retention.PruneOptions{Policy: j.policy, Saved: m, Now: time.Now}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := repository.Age(t.Context(), j, "", time.Hour, time.Hour, time.Now()); err != nil || len(j.Objects) != 6 {
			t.Errorf("%v; %d objects, want a backup and two records of each kind", err, len(j.Objects))
		}
	})
}

// counting is a repository that counts the objects that are read.
type counting struct {
	store.Store
	reads atomic.Int64
}

func (c *counting) Get(ctx context.Context, key string) (io.ReadCloser, int64, error) {
	c.reads.Add(1)
	return c.Store.Get(ctx, key)
}

// Nothing proves that these backups have one history. Looking for a loss of data must still cost few requests.
func TestManyBackupsWithoutProofCostFewRequests(t *testing.T) {
	t.Parallel()
	for lostAt, want := range map[int]bool{-1: false, 3: true, 300: true, 590: true} {
		synctest.Test(t, func(t *testing.T) {
			s := repositorytest.New()
			for i := range 600 {
				s.Add(t, time.Duration(600-i)*time.Hour, func(m *repository.Manifest) {
					m.Lineage, m.Revision = m.Name, int64(20+i)
					if i < lostAt {
						m.Revision += 1000
					}
				})
			}
			repo := &counting{Store: s}
			_, err := repository.Age(t.Context(), repo, "", day, 0, time.Now())
			if _, found := errors.AsType[repository.Loss](err); found != want || (!want && repo.reads.Load() > 10) {
				t.Errorf("data lost at backup %d: %v after %d reads", lostAt, err, repo.reads.Load())
			}
		})
	}
}

func TestOnlyWhatADeletionDependsOnIsRead(t *testing.T) {
	t.Parallel()
	const newest = repository.FirstBatch
	for policy, want := range map[retention.Policy]int64{
		{Last: 20}: newest, {Last: 19}: 20, {Within: 18*time.Hour + time.Minute}: newest + 2, {Within: 18*time.Hour + time.Minute, MaxSize: 1 << 30}: 20,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := repositorytest.New()
			for i := range 20 {
				s.Add(t, time.Duration(20-i)*time.Hour, nil)
			}
			repo := &counting{Store: s}
			if _, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Policy: policy, DryRun: true, Now: time.Now}); err != nil || repo.reads.Load() != want {
				t.Errorf("%+v: %v; read %d manifests, want %d", policy, err, repo.reads.Load(), want)
			}
		})
	}
}

func TestAHostWithANewNameInEachRunKeepsFewBackups(t *testing.T) {
	runJob(t, retention.Policy{Last: 1}, func(t *testing.T, j job) {
		for revision := int64(1); revision <= 20; revision++ {
			time.Sleep(time.Hour)
			j.Add(t, 0, func(m *repository.Manifest) {
				m.Revision, m.Writer.Host, m.Files = revision, m.Name, &repository.Files{StoredBytes: 1}
				j.Objects[m.FilesKey()] = []byte{0}
				if revision == 2 { // --include alone does not replace --node-files
					m.Files.Distribution = "kubeadm"
				}
			})
			j.prune()
		}
		j.want(2, 12, 13, 14, 15, 16, 17, 18, 19, 20)
	})
}
