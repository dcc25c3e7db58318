package snapshot_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
	"github.com/etcdkit/etcdkit/test/support/s3test"
)

// hourlyBackups returns a repository with a small backup for each of the last n hours, and their manifests, oldest first.
func hourlyBackups(t *testing.T, n int, change func(i int, m *repository.Manifest)) (repo *repositorytest.Memory, all []*repository.Manifest) {
	t.Helper()
	repo = repositorytest.New()
	for i := range n {
		all = append(all, repo.Add(t, time.Duration(n-1-i)*time.Hour, func(m *repository.Manifest) {
			m.Revision, m.StoredSHA256 = int64(100+i), fmt.Sprintf("%x", sha256.Sum256(make([]byte, m.StoredBytes)))
			if change != nil {
				change(i, m)
			}
		}))
	}
	return repo, all
}

// copyAll returns a letter for each backup: c if it was copied, s if it was skipped for the rules, ! for a problem, else a dot.
func copyAll(t *testing.T, from, to store.Store, keep retention.Policy) (letters string, _ error) {
	t.Helper()
	results, err := snapshot.CopyBackups(t.Context(), from, to, snapshot.CopyOptions{Keep: keep, Now: time.Now})
	for _, r := range results {
		switch {
		case r.Copied:
			letters += "c"
		case r.NotKept:
			letters += "s"
		case r.Problem != "":
			letters += "!"
		default:
			letters += "."
		}
	}
	return letters, err
}

func wantCopy(t *testing.T, from, to store.Store, keep retention.Policy, want string) {
	t.Helper()
	if got, err := copyAll(t, from, to, keep); got != want || (err != nil) != strings.Contains(want, "!") {
		t.Fatalf("got %s and %v, want %s", got, err, want)
	}
}

// slowFolder takes a second for each object, and fails the test if a manifest begins before its data has arrived.
type slowFolder struct {
	*store.Folder
	t *testing.T
}

func (s slowFolder) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	if name, isManifest := strings.CutSuffix(key, repository.ManifestSuffix); isManifest {
		if _, err := s.Stat(ctx, name+repository.DataSuffix); err != nil {
			s.t.Errorf("a manifest without its data: %v", err)
		}
	}
	time.Sleep(time.Second)
	return s.Folder.Put(ctx, key, src, opts)
}

func TestSmallBackupsAreCopiedSideBySide(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		from, _ := hourlyBackups(t, 17, nil)
		start := time.Now()
		wantCopy(t, from, slowFolder{store.NewFolder(t.TempDir()), t}, retention.Policy{}, strings.Repeat("c", 17))
		if rounds := time.Since(start) / time.Second; rounds != 6 {
			t.Errorf("%d rounds, want 2 for the newest backup, and 2 for each 8 others", rounds)
		}
	})
}

func TestACopyWithNothingNewOnlyLists(t *testing.T) {
	server := s3test.Start(t, s3test.Options{})
	server.Setenv(t)
	proxy, name := faultproxy.NewHTTP(t, server.URL), server.Bucket(t)
	open := func(prefix string) store.Store {
		s, err := store.Open(t.Context(), "s3://"+name+prefix, store.Options{Endpoint: proxy.URL})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first, all := hourlyBackups(t, 4, nil)
	folder := store.NewFolder(t.TempDir())
	chain := []store.Store{first, open("/a/"), open("/b/"), folder}
	for i, to := range chain[1:] {
		wantCopy(t, chain[i], to, retention.Policy{}, "cccc")
		before := len(proxy.Requests())
		wantCopy(t, chain[i], to, retention.Policy{}, "....")
		for _, r := range proxy.Requests()[before:] {
			if !r.URL.Query().Has("list-type") {
				t.Errorf("to %s: %s %s", to.URL(), r.Method, r.URL)
			}
		}
		damaged := repositorytest.ManifestKey(all[1])
		for key, content := range map[string]string{damaged: strings.Repeat("x", len(first.Objects[damaged])), all[2].ClusterID + "/" + all[2].Data: "short"} {
			if _, err := to.Put(t.Context(), key, strings.NewReader(content), store.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		wantCopy(t, chain[i], to, retention.Policy{}, ".cc.")
	}
}

func TestACopySkipsOnlyWhatItsTargetWouldPrune(t *testing.T) {
	t.Parallel()
	keep := retention.Policy{Last: 2}
	type world struct {
		from *repositorytest.Memory
		to   *store.Folder
		all  []*repository.Manifest
	}
	lose := func(t *testing.T, w world, i int) {
		if err := os.Remove(w.to.Path(repositorytest.ManifestKey(w.all[i]))); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		change func(i int, m *repository.Manifest)
		then   func(t *testing.T, w world)
		keep   retention.Policy
		want   string
	}{
		"nothing new":  {keep: keep, want: "ssss.."},
		"no rules":     {want: "cccc.."},
		"longer rules": {keep: retention.Policy{Last: 4}, want: "sscc.."},
		"a lost one":   {keep: keep, want: "ssssc.", then: func(t *testing.T, w world) { lose(t, w, 4) }},
		"a marked one": {
			keep: keep, want: "scss..", then: func(t *testing.T, w world) { lose(t, w, 1) },
			change: func(i int, m *repository.Manifest) { m.Keep = i == 1 },
		},
		"an earlier history": {
			keep: keep, want: "ccss..", then: func(t *testing.T, w world) { lose(t, w, 0); lose(t, w, 1) },
			change: func(i int, m *repository.Manifest) {
				if i < 2 {
					m.Lineage, m.Revision = "earlier", int64(1000+i)
				} else {
					m.Apart = []string{"earlier"}
				}
			},
		},
		"a lost one that is damaged in the source": {keep: keep, want: "cccc!.", then: func(t *testing.T, w world) {
			lose(t, w, 4)
			w.from.Objects[w.all[4].ClusterID+"/"+w.all[4].Data][0] = 1
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := world{to: store.NewFolder(t.TempDir())}
			w.from, w.all = hourlyBackups(t, 6, tc.change)
			wantCopy(t, w.from, w.to, keep, "cccccc")
			if _, err := retention.Prune(t.Context(), w.to, retention.PruneOptions{Policy: keep, Now: time.Now}); err != nil {
				t.Fatal(err)
			}
			if tc.then != nil {
				tc.then(t, w)
			}
			wantCopy(t, w.from, w.to, tc.keep, tc.want)
		})
	}
}

func TestClearTextDoesNotFollowAnEncryptedBackupThatOnlyTheTargetHas(t *testing.T) {
	t.Parallel()
	from, _ := hourlyBackups(t, 1, nil)
	encrypted, _ := hourlyBackups(t, 2, func(_ int, m *repository.Manifest) {
		m.Name = repository.BaseName(m.CreatedAt, 2, "00000002")
		m.Data, m.Recipients = m.Name+".db.age", []string{"age1"}
	})
	to := store.NewFolder(t.TempDir())
	wantCopy(t, encrypted, to, retention.Policy{}, "cc")
	results, err := snapshot.CopyBackups(t.Context(), from, to, snapshot.CopyOptions{RefuseClearText: true})
	if !errors.Is(err, snapshot.ErrClearText) || slices.ContainsFunc(results, func(r snapshot.CopiedBackup) bool { return r.Copied }) {
		t.Errorf("%+v, %v; want a refusal", results, err)
	}
}
