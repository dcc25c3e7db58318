package snapshot_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
)

// older adds copies of a backup with the given ages. If cluster is not "", they belong to
// that cluster.
func older(t *testing.T, repo *store.Folder, of *repository.Backup, cluster string, ages ...time.Duration) {
	t.Helper()
	content, err := os.ReadFile(data(repo, of))
	fail(t, err)
	for _, age := range ages {
		m := of.Manifest
		if cluster != "" {
			m.ClusterID, m.Lineage = cluster, "0000000000000001"
		}
		m.CreatedAt = of.CreatedAt.Add(-age)
		m.Name = m.CreatedAt.Format("20060102T150405Z") + of.Name[strings.Index(of.Name, "-"):]
		m.Data = m.Name + ".db"
		raw, err := json.Marshal(m)
		fail(t, err)
		fail(t, os.MkdirAll(repo.Path(m.ClusterID), 0o700))
		fail(t, os.WriteFile(repo.Path(m.ClusterID+"/"+m.Data), content, 0o600))
		fail(t, os.WriteFile(repo.Path(m.ClusterID+"/"+m.Name+".json"), raw, 0o600))
	}
}

// An abandoned cluster keeps its backups, and does not prevent pruning of the others.
func TestAnAbandonedClusterDoesNotBlockPruning(t *testing.T) {
	t.Parallel()
	const day, retired = 24 * time.Hour, "00000000deadbeef"
	repo, _ := saves(t, 1)
	b := only(t, repo)
	older(t, repo, b, "", day, 2*day, 3*day, 4*day)
	older(t, repo, b, retired, 60*day, 61*day, 62*day, 63*day)
	prune := func(opts retention.PruneOptions) (int, *retention.Pruned, error) {
		opts.Last, opts.Now = 2, time.Now
		p, err := retention.Prune(t.Context(), repo, opts)
		deleted := 0
		for _, d := range p.Decisions {
			if d.Deleted {
				deleted++
			}
		}
		return deleted, p, err
	}
	deleted, p, err := prune(retention.PruneOptions{})
	if err != nil || deleted != 3 || len(p.Notes) != 1 || !strings.Contains(p.Notes[0], "--keep-last 2 --cluster-id "+retired+" --force") {
		t.Errorf("%d deleted, %v, notes %q; want the three of the living cluster, and how to prune the other one", deleted, err, p.Notes)
	}
	// If it is the only cluster, the clock may be wrong instead.
	deleted, _, err = prune(retention.PruneOptions{Cluster: retired})
	if deleted != 0 || !errors.Is(err, repository.ErrUnsureTime) || !strings.Contains(err.Error(), retired) || !strings.Contains(hint.Of(err), "--cluster-id "+retired+" --force") {
		t.Errorf("%d deleted, %v, hint %q; want it refused with the cluster's name", deleted, err, hint.Of(err))
	}
	deleted, _, err = prune(retention.PruneOptions{Cluster: retired, Force: true})
	if deleted != 2 || err != nil {
		t.Errorf("%d deleted, %v; want two", deleted, err)
	}
	_, p, err = prune(retention.PruneOptions{})
	if err != nil || len(p.Notes) != 0 {
		t.Errorf("%v, %q; want no word when nothing is left to prune", err, p.Notes)
	}
}

// If a backup is archived, or only another user can read it, it is unknown. The other
// backups are still listed, judged and pruned.
func TestAnUnreadableBackupDoesNotHideOthers(t *testing.T) {
	t.Parallel()
	repo, src := saves(t, 3)
	all, err := repository.List(t.Context(), repo, "")
	fail(t, err)
	for _, cause := range []error{store.ErrDenied, store.ErrArchived} {
		for i, hidden := range all {
			bent := &bentStore{Folder: repo, broken: hidden.Name + ".json", err: cause}
			listed, err := repository.List(t.Context(), bent, "")
			if err != nil || len(listed) != 3 || slices.ContainsFunc(listed, func(b *repository.Backup) bool { return (b.Unread() != "") != (b.Name == hidden.Name) }) {
				t.Errorf("%v of backup %d: %+v, %v; want it unknown", cause, i, listed, err)
			}
			if _, err := repository.Age(t.Context(), bent, "", time.Hour, 0, time.Now()); err != nil {
				t.Errorf("%v of backup %d: age: %v", cause, i, err)
			}
			p, err := retention.Prune(t.Context(), bent, retention.PruneOptions{Last: 1, Now: time.Now, DryRun: true})
			if err != nil || len(p.Decisions) != 3 || slices.ContainsFunc(p.Decisions, func(d *retention.Decision) bool { return d.Backup.Name == hidden.Name && !d.Keep }) {
				t.Errorf("%v of backup %d: %+v, %v; want it kept", cause, i, p, err)
			}
			if _, err := repository.OpenBackup(t.Context(), bent, "", hidden.Name, repository.OpenOptions{}); !errors.Is(err, cause) {
				t.Errorf("%v of backup %d: restore: %v", cause, i, err)
			}
		}
	}
	if _, err := repository.List(t.Context(), &bentStore{Folder: repo, broken: ".json", err: store.ErrDenied}, ""); !errors.Is(err, store.ErrDenied) {
		t.Errorf("no readable backup: %v, want ErrDenied", err)
	}
	saved, err := snapshot.Save(t.Context(), src, &bentStore{Folder: repo, broken: all[2].Name + ".json", err: store.ErrDenied}, snapshot.SaveOptions{})
	if err != nil || saved.Manifest.Lineage != all[0].Lineage {
		t.Errorf("save: %v; want that the lineage goes on", err)
	}
}

// Another program may overwrite a snapshot of etcdkit. The file is then verified by its own
// SHA-256, unless signatures are required.
func TestASnapshotThatReplacedAnotherIsVerifiedAlone(t *testing.T) {
	t.Parallel()
	c, dir, signing := cluster(t, 1, 3), t.TempDir(), signer(t)
	src := source(c.Endpoints()...)
	first, second := filepath.Join(dir, "first.db"), filepath.Join(dir, "second.db")
	for _, name := range []string{first, second} {
		_, err := etcdtest.Client(t, c.Endpoints()...).Put(t.Context(), "/key/over", name)
		fail(t, err)
		_, err = snapshot.SaveFile(t.Context(), src, name, snapshot.SaveOptions{Signing: signing})
		fail(t, err)
	}
	whole, err := os.ReadFile(second)
	fail(t, err)
	damaged := slices.Clone(whole)
	damaged[len(damaged)/2] ^= 1
	for name, tc := range map[string]struct {
		content []byte
		opts    verify.Options
		ok      bool
	}{
		"a complete one":          {whole, verify.Options{}, true},
		"its stored bytes":        {whole, verify.Options{Level: repository.LevelStored}, true},
		"a damaged one":           {damaged, verify.Options{}, false},
		"without its SHA-256":     {whole[:len(whole)-32], verify.Options{}, false},
		"signatures are required": {whole, verify.Options{Signing: signing}, false},
	} {
		fail(t, os.WriteFile(first, tc.content, 0o600))
		tc.opts.Now = time.Now
		v, err := verify.File(t.Context(), first, tc.opts)
		if err != nil || v.OK != tc.ok || (tc.ok && !strings.Contains(v.Checks[len(v.Checks)-1].Detail, first+".json is ignored")) {
			t.Errorf("%s: %+v, %v; want ok %t", name, v, err, tc.ok)
		}
	}
}

func TestObjectsOfAKilledStoreCheckAreRemoved(t *testing.T) {
	t.Parallel()
	const left, running = "etcdkit-check-store-00112233-large", "etcdkit-check-store-44556677"
	repo, src := saves(t, 1)
	there := func(key string) bool { _, err := os.Stat(repo.Path(key)); return err == nil }
	leave := func() {
		for _, key := range []string{left, running} {
			fail(t, os.WriteFile(repo.Path(key), []byte("x"), 0o600))
		}
	}
	for name, do := range map[string]func(*bentStore) error{
		"the next check": func(s *bentStore) error { _, err := repository.CheckStore(t.Context(), s, s.now); return err },
		"the next save": func(s *bentStore) error {
			_, err := snapshot.Save(t.Context(), src, s, snapshot.SaveOptions{Now: s.now})
			return err
		},
	} {
		leave()
		if err := do(&bentStore{Folder: repo}); err != nil || !there(left) || !there(running) {
			t.Errorf("%s: %v; want those of a minute ago left alone", name, err)
		}
		// The listing shows when they arrived. After a day, no check is still running.
		if err := do(&bentStore{Folder: repo, aged: "etcdkit-check-store-0011"}); err != nil || there(left) || !there(running) {
			t.Errorf("%s: %v; want those of two days ago removed, and no others", name, err)
		}
	}
}
