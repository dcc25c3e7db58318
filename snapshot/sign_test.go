package snapshot_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"

	"aead.dev/minisign"

	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// signer creates a key and returns a Signing that trusts it.
func signer(t *testing.T) repository.Signing {
	t.Helper()
	public, private, err := minisign.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return repository.Signing{Key: &private, Trust: []minisign.PublicKey{public}}
}

// put writes a file, and replaces an existing one.
func put(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func bytesOf(t *testing.T, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// The changes are those of an attacker who can write to the bucket but has no key.
func TestOnlyBackupsWithATrustedSignatureCount(t *testing.T) {
	t.Parallel()
	member, ours, foreign := cluster(t, 1, 3), signer(t), signer(t)
	for name, attack := range map[string]func(t *testing.T, dir, older, newer string){
		"the signature is gone": func(t *testing.T, dir, _, newer string) {
			if err := os.Remove(filepath.Join(dir, newer+".json.minisig")); err != nil {
				t.Fatal(err)
			}
		},
		"the manifest was changed": func(t *testing.T, dir, _, newer string) {
			manifest := filepath.Join(dir, newer+".json")
			put(t, manifest, []byte(strings.Replace(string(bytesOf(t, manifest)), `"quorum": true`, `"quorum":true `, 1)))
		},
		"somebody else signed it": func(t *testing.T, dir, _, newer string) {
			resign(t, foreign, filepath.Join(dir, newer+".json"), newer+".json")
		},
		"it has the manifest of an older backup": func(t *testing.T, dir, older, newer string) {
			for _, ending := range []string{".json", ".json.minisig"} {
				put(t, filepath.Join(dir, newer+ending), bytesOf(t, filepath.Join(dir, older+ending)))
			}
		},
		"it is signed under a different name": func(t *testing.T, dir, older, newer string) {
			resign(t, ours, filepath.Join(dir, newer+".json"), older+".json")
		},
		"the signature is invalid": func(t *testing.T, dir, _, newer string) {
			put(t, filepath.Join(dir, newer+".json.minisig"), []byte("untrusted comment: x\nRWQ\n"))
		},
		"the signature is too large": func(t *testing.T, dir, _, newer string) {
			put(t, filepath.Join(dir, newer+".json.minisig"), make([]byte, 1<<20))
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			repo := ours.Repository(store.NewFolder(root))
			var names []string
			for range 2 {
				saved, err := snapshot.Save(t.Context(), source(member.Endpoints()...), repo, snapshot.SaveOptions{})
				if err != nil {
					t.Fatal(err)
				}
				names = append(names, saved.Manifest.Name)
			}
			_, all, err := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest"})
			if err != nil || all[1].Name != names[1] {
				t.Fatalf("before the attack: %v", err)
			}
			attack(t, filepath.Join(root, all[1].ClusterID), names[0], names[1])
			judgeAttacked(t, repo, names)
		})
	}
}

// resign signs a file with a key under a name.
func resign(t *testing.T, with repository.Signing, file, name string) {
	t.Helper()
	message := minisign.NewReader(strings.NewReader(string(bytesOf(t, file))))
	if _, err := io.Copy(io.Discard, message); err != nil {
		t.Fatal(err)
	}
	put(t, file+".minisig", message.SignWithComments(*with.Key, "file:"+name, ""))
}

// judgeAttacked checks a repository of which the newer of two backups is not trusted.
func judgeAttacked(t *testing.T, repo store.Store, names []string) {
	t.Helper()
	if _, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest"}); !errors.Is(err, repository.ErrYounger) {
		t.Errorf("latest: %v, want it to name the newer one", err)
	}
	latest, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: "latest", OlderOK: true})
	if err != nil || latest.Name != names[0] {
		t.Errorf("latest, older too: %v", err)
	}
	if _, err := repository.OpenBackup(t.Context(), repo, "", names[1], repository.OpenOptions{}); !errors.Is(err, stream.ErrIncomplete) {
		t.Errorf("open: %v", err)
	}
	age, err := repository.Age(t.Context(), repo, "", time.Hour, 0, time.Now())
	if err != nil || age.Newest != names[0] || len(age.Notes) != 1 || !strings.Contains(age.Notes[0], names[1]) {
		t.Errorf("age: %+v, %v", age, err)
	}
	attacked, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: names[1]})
	if err != nil {
		t.Fatal(err)
	}
	v, err := verify.Backup(t.Context(), repo, attacked, verify.Options{Now: time.Now})
	if err != nil || v.Result != repository.ResultBad {
		t.Errorf("verify: %+v, %v", v, err)
	}
	pruned, err := retention.Prune(t.Context(), repo, retention.PruneOptions{Last: 1, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range pruned.Decisions {
		if !d.Keep {
			t.Errorf("%s would go: %v", d.Backup.Name, d.Reasons)
		}
	}
}

// With unsigned records, an attacker could mark good backups as damaged or old backups as
// current. Good backups would then be skipped, or alarms suppressed.
func TestOnlySignedRecordsCount(t *testing.T) {
	t.Parallel()
	ours, root := signer(t), t.TempDir()
	plain := store.NewFolder(root)
	repo := ours.Repository(plain)
	saved, err := snapshot.Save(t.Context(), source(cluster(t, 1, 3).Endpoints()...), repo, snapshot.SaveOptions{})
	if err != nil {
		t.Fatal(err)
	}
	m := saved.Manifest
	dir := filepath.Join(root, m.ClusterID)
	put(t, filepath.Join(dir, m.Name+".verify-20260102T030405.000Z.json"), []byte(`{"name":"`+m.Name+`","result":"bad","at":"2026-01-02T03:04:05Z"}`))
	later := strings.Replace(m.Name, m.Name[:8], "20991231", 1)
	put(t, filepath.Join(dir, later+".seen.json"), []byte(`{"at":"`+time.Now().Add(time.Minute).UTC().Format(time.RFC3339)+`","backup":"`+m.Name+`"}`))
	for who, tc := range map[string]struct {
		repo store.Store
		good bool
	}{"without trusted keys": {plain, false}, "with the trusted key": {repo, true}} {
		b, _, err := repository.Choose(t.Context(), tc.repo, repository.Choice{Name: m.Name})
		if err != nil || b.Good() != tc.good {
			t.Errorf("%s: good is %v, %v", who, b.Good(), err)
		}
	}
	age, err := repository.Age(t.Context(), repo, "", time.Hour, 0, time.Now())
	if err != nil || !age.NewestAt.Equal(m.CreatedAt) {
		t.Errorf("age: %+v, %v; want the backup's own time", age, err)
	}
	b, _, err := repository.Choose(t.Context(), repo, repository.Choice{Name: m.Name})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := verify.Backup(t.Context(), repo, b, verify.Options{Now: time.Now}); err != nil {
		t.Fatal(err)
	}
	b, _, err = repository.Choose(t.Context(), repo, repository.Choice{Name: m.Name})
	if err != nil || b.Verified == nil || !b.Verified.OK {
		t.Errorf("its own record: %+v, %v", b, err)
	}
}

// If a signature cannot be read, the backup is unknown, not untrusted.
func TestAnUnreadableSignatureIsNotAMissingOne(t *testing.T) {
	t.Parallel()
	ours, repo := signer(t), &bentStore{Folder: store.NewFolder(t.TempDir())}
	if _, err := snapshot.Save(t.Context(), source(cluster(t, 1, 3).Endpoints()...), ours.Repository(repo.Folder), snapshot.SaveOptions{}); err != nil {
		t.Fatal(err)
	}
	repo.broken, repo.err = ".minisig", errors.New("no answer")
	_, err := repository.Age(t.Context(), ours.Repository(repo), "", time.Hour, 0, time.Now())
	if !errors.Is(err, repository.ErrUnread) {
		t.Errorf("got %v, want ErrUnread", err)
	}
}

// putOrder records the written keys, and fails at one of them.
type putOrder struct {
	*store.Folder
	keys []string
	stop string // ending of the key that cannot be put
}

func (p *putOrder) Put(ctx context.Context, key string, src io.Reader, opts store.PutOptions) (int64, error) {
	_, ending, _ := strings.Cut(key, ".")
	p.keys = append(p.keys, ending)
	if p.stop != "" && strings.HasSuffix(key, p.stop) {
		return 0, errors.New("no room")
	}
	return p.Folder.Put(ctx, key, src, opts)
}

// A manifest never exists without its signature, and a signature does not remain without
// its manifest.
func TestASignatureIsStoredFirstAndDeletedWithItsRecord(t *testing.T) {
	t.Parallel()
	ours, member := signer(t), cluster(t, 1, 3)
	repo := &putOrder{Folder: store.NewFolder(t.TempDir())}
	save := func() error {
		_, err := snapshot.Save(t.Context(), source(member.Endpoints()...), ours.Repository(repo), snapshot.SaveOptions{})
		return err
	}
	if err := save(); err != nil || strings.Join(repo.keys, " ") != "db json.minisig json" {
		t.Fatalf("put %q, %v", repo.keys, err)
	}
	repo.stop = ".json"
	if err := save(); err == nil {
		t.Fatal("no error")
	}
	repo.stop = ""
	for range 2 {
		if err := save(); err != nil {
			t.Fatal(err)
		}
	}
	// Pruning without the key also deletes the signatures.
	if _, err := retention.Prune(t.Context(), repo.Folder, retention.PruneOptions{Last: 1, Now: time.Now}); err != nil {
		t.Fatal(err)
	}
	there := objectKeys(t, repo.Folder)
	if len(there) != 3 {
		t.Errorf("there is %q, want one backup with its signature", there)
	}
	// A copy includes the signature.
	to := store.NewFolder(t.TempDir())
	if _, err := snapshot.CopyBackups(t.Context(), ours.Repository(repo.Folder), to, snapshot.CopyOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := repository.Choose(t.Context(), ours.Repository(to), repository.Choice{Name: "latest"}); err != nil {
		t.Errorf("the copy: %v", err)
	}
	// A signature that a killed run left behind is only removed when it is old.
	lone := filepath.Join(repo.Path(""), strings.Replace(there[0], ".", ".verify-20260102T030405.000Z.", 1))
	lone = strings.TrimSuffix(lone, filepath.Ext(lone)) + ".json.minisig"
	put(t, lone, []byte("x"))
	for _, later := range []struct {
		by   time.Duration
		want int
	}{{0, 4}, {48 * time.Hour, 3}} {
		bent := &bentStore{Folder: repo.Folder, ahead: later.by}
		if _, err := clean(t.Context(), bent, retention.CleanOptions{Now: bent.now, Force: true}); err != nil {
			t.Fatal(err)
		}
		if got := objectKeys(t, repo.Folder); len(got) != later.want {
			t.Errorf("%s later there is %q", later.by, got)
		}
	}
}

// objectKeys lists the keys of a repository.
func objectKeys(t *testing.T, repo store.Store) (names []string) {
	t.Helper()
	objects, err := repo.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objects {
		names = append(names, o.Key)
	}
	return names
}

func TestTheManifestOfAFileIsSigned(t *testing.T) {
	t.Parallel()
	ours, member := signer(t), cluster(t, 1, 3)
	name := filepath.Join(t.TempDir(), "backup.db")
	for range 2 { // the second replaces the first
		if _, err := snapshot.SaveFile(t.Context(), source(member.Endpoints()...), name, snapshot.SaveOptions{Signing: ours}); err != nil {
			t.Fatal(err)
		}
	}
	// The oracle is the library's own verification, of the bytes on disk.
	if !minisign.Verify(ours.Trust[0], bytesOf(t, name+".json"), bytesOf(t, name+".json.minisig")) {
		t.Error("the signature is not minisign's")
	}
	verified := func() repository.Result {
		v, err := verify.File(t.Context(), name, verify.Options{Signing: ours, Now: time.Now, Scratch: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		return v.Result
	}
	if got := verified(); got != repository.ResultOK {
		t.Errorf("verified %s", got)
	}
	open := func() error {
		o, err := openFile(t, name, repository.OpenOptions{Signing: ours})
		if err == nil {
			err = o.Close()
		}
		return err
	}
	if err := open(); err != nil {
		t.Error(err)
	}
	if _, err := snapshot.SaveFile(t.Context(), source(member.Endpoints()...), name, snapshot.SaveOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(name + ".json.minisig"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the signature of the manifest that was replaced is still there: %v", err)
	}
	for range 2 { // without a signature, then without a manifest
		if got, err := verified(), open(); got != repository.ResultBad || !errors.Is(err, repository.ErrUntrusted) {
			t.Errorf("verified %s, opened %v", got, err)
		}
		_ = os.Remove(name + ".json")
	}
}

func TestParseMinisignKeys(t *testing.T) {
	t.Parallel()
	ours := signer(t)
	bare, err := ours.Key.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	public, err := ours.Trust[0].MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	if key, err := repository.ParseSigningKey(bare, ""); err != nil || !key.Equal(*ours.Key) {
		t.Errorf("the secret key: %v", err)
	}
	for _, bad := range []string{"", "x", string(public), string(bare[:60])} {
		if _, err := repository.ParseSigningKey([]byte(bad), ""); err == nil || (bad != "" && strings.Contains(err.Error(), bad)) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	for _, good := range []string{string(public), ours.Trust[0].String() + "\n", "# ours\n" + ours.Trust[0].String() + "\n\n" + ours.Trust[0].String()} {
		if keys, err := repository.ParseTrust([]byte(good)); err != nil || !keys[0].Equal(ours.Trust[0]) {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{"", "RWx", "untrusted comment: nothing\n", string(bare)} {
		if _, err := repository.ParseTrust([]byte(bad)); err == nil || strings.Contains(err.Error(), "RWQAAEI") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
