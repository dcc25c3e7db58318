package snapshot_test

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/internal/etcd/embedded"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/repositorytest"
	"github.com/etcdkit/etcdkit/test/support/snapshottest"
)

// hungFS is a network file system that does not answer.
type hungFS struct{ until <-chan struct{} }

func (h hungFS) Open(string) (fs.File, error) { <-h.until; return nil, fs.ErrClosed }

func TestIncludedFilesShareTheLifeOfTheirBackup(t *testing.T) {
	t.Parallel()
	ctx, src := t.Context(), source(etcdtest.Start(t, embedded.Options{}).Endpoints()[0])
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	opts := snapshot.SaveOptions{
		Recipients: []age.Recipient{key.Recipient()}, Runs: repository.Runs{Dir: t.TempDir()}, SkipUnchanged: true,
		Include: snapshot.Include{Root: fstest.MapFS{"etc/pki/root-ca.key": {Data: []byte("the key")}}, Paths: []string{"/etc/pki"}},
	}
	save := func(t *testing.T, repo store.Store, opts snapshot.SaveOptions) (*snapshot.Saved, *repository.Backup) {
		t.Helper()
		saved, err := snapshot.Save(ctx, src, repo, opts)
		if err != nil || saved.Unchanged {
			t.Fatalf("%+v, %v", saved, err)
		}
		b, _, err := repository.Choose(ctx, repo, repository.Choice{Name: saved.Manifest.Name})
		if err != nil {
			t.Fatal(err)
		}
		return saved, b
	}
	checking := verify.Options{Identities: []age.Identity{key}, Now: time.Now, Scratch: t.TempDir()}

	t.Run("locked, private, copied and deleted with it", func(t *testing.T) {
		repo, second, locking := repositorytest.New(), repositorytest.New(), opts
		locking.Lock.LegalHold = true
		_, b := save(t, repo, locking)
		if _, err := verify.Backup(ctx, repo, b, checking); err != nil || !repo.Locks[b.FilesKey()].LegalHold {
			t.Errorf("locks: %v, %v", repo.Locks, err)
		}
		for name, content := range repo.Objects {
			if strings.Contains(string(content), "root-ca") {
				t.Errorf("%s shows the name of a file", name)
			}
		}
		for range 2 { // the second copy completes one that an earlier release has made
			delete(second.Objects, b.FilesKey())
			if _, err := snapshot.CopyBackups(ctx, repo, second, snapshot.CopyOptions{}); err != nil {
				t.Fatal(err)
			}
			if files, err := b.ReadFiles(ctx, second, checking.Identities); err != nil || string(files[len(files)-1].Content) != "the key" {
				t.Fatalf("the copy has %v, %v", files, err)
			}
		}
		_, err := retention.Delete(ctx, second, retention.DeleteOptions{Names: []string{b.Name}, Force: true, Runs: opts.Runs, Now: time.Now})
		if err != nil || len(second.Objects) > 0 {
			t.Errorf("%d objects after the deletion, %v", len(second.Objects), err)
		}
	})

	t.Run("pruned, also as leftovers", func(t *testing.T) {
		dir := t.TempDir()
		repo := store.NewFolder(dir)
		var last *repository.Backup
		for i := range 8 { // pruning does not read all of them
			_, last = save(t, repo, opts)
			if i == 0 {
				if err := repo.Delete(ctx, last.Key(last.Name+repository.ManifestSuffix)); err != nil {
					t.Fatal(err)
				}
			}
		}
		_, err := retention.Prune(ctx, repo, retention.PruneOptions{Last: 1, StaleAfter: time.Nanosecond, Force: true, Runs: opts.Runs, Now: time.Now})
		if left, _ := filepath.Glob(dir + "/*/*" + repository.FilesSuffix); err != nil || len(left) != 1 || !strings.HasSuffix(filepath.ToSlash(left[0]), last.FilesKey()) {
			t.Errorf("left: %q, %v", left, err)
		}
	})

	t.Run("their damage is found, and does not cost the snapshot", func(t *testing.T) {
		repo := repositorytest.New()
		_, b := save(t, repo, opts)
		intact := repo.Objects[b.FilesKey()]
		for _, damaged := range [][]byte{snapshottest.Flip(intact, len(intact)-1), intact[:10], nil} {
			repo.Objects[b.FilesKey()] = damaged
			if damaged == nil {
				delete(repo.Objects, b.FilesKey())
			}
			for _, o := range []verify.Options{checking, {Now: time.Now}} {
				if v, err := verify.Backup(ctx, repo, b, o); err != nil || !verify.OnlyFilesDamaged(v) {
					t.Errorf("%+v, %v", v, err)
				}
			}
		}
		if latest, _, err := repository.Choose(ctx, repo, repository.Choice{Name: "latest"}); err != nil || latest.Name != b.Name {
			t.Errorf("latest: %v", err)
		}
	})

	t.Run("what cannot be read does not cost the snapshot", func(t *testing.T) {
		missing, hung := opts, opts
		missing.Include.Paths = []string{"/etc/pki", "/etc/gone"}
		if saved, b := save(t, repositorytest.New(), missing); saved.Included != 1 || len(saved.Omitted) != 1 || b.Files.Omitted != 1 {
			t.Errorf("%+v", saved)
		}
		hung.Include.Root, hung.Include.Timeout = hungFS{ctx.Done()}, time.Millisecond
		if saved, b := save(t, repositorytest.New(), hung); len(saved.Omitted) != 1 || b.Files != nil {
			t.Errorf("%+v", saved)
		}
	})

	t.Run("never in clear text", func(t *testing.T) {
		repo, plain := repositorytest.New(), opts
		plain.Recipients = nil
		if _, err := snapshot.Save(ctx, src, repo, plain); !errors.Is(err, snapshot.ErrOptions) || len(repo.Objects) > 0 {
			t.Errorf("%d objects, %v", len(repo.Objects), err)
		}
	})
}

// A real API server has written the Secrets of this snapshot, with three keys.
func TestVerifyNamesTheKeysOfEncryptedSecrets(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "backup.db")
	if err := os.WriteFile(file, snapshottest.Kubernetes(), 0o600); err != nil {
		t.Fatal(err)
	}
	wrong, err := kube.ParseEncryptionConfig([]byte(`{"kind":"EncryptionConfiguration","apiVersion":"apiserver.config.k8s.io/v1","resources":[{"resources":["secrets"],` +
		`"providers":[{"aescbc":{"keys":[{"name":"key1","secret":"` + base64.StdEncoding.EncodeToString(make([]byte, 32)) + `"}]}}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const keys = "[{aescbc key1 9 false false} {aesgcm gcm-prod 4 false false} {secretbox sb-2026 5 false false}]"
	for config, want := range map[*kube.EncryptionConfig]string{nil: "&{ " + keys + "}", wrong: "&{given " + keys + "}"} {
		v, err := verify.File(t.Context(), file, verify.Options{Now: time.Now, EncryptionConfig: config})
		if err != nil || !v.OK || fmt.Sprint(v.Secrets) != want {
			t.Errorf("got %+v, %v\nwant %s", v, err, want)
		}
	}
}
