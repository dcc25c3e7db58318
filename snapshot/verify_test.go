package snapshot_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"

	"filippo.io/age"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// saved saves a backup in a new folder.
func saved(t *testing.T, opts snapshot.SaveOptions) (*store.Folder, *repository.Backup) {
	t.Helper()
	c := cluster(t, 1, 20)
	repo := store.NewFolder(t.TempDir())
	if _, err := snapshot.Save(t.Context(), source(c.Endpoints()...), repo, opts); err != nil {
		t.Fatal(err)
	}
	return repo, only(t, repo)
}

// only returns the only backup of a repository.
func only(t *testing.T, repo store.Store) *repository.Backup {
	t.Helper()
	all, err := repository.List(t.Context(), repo, "")
	if err != nil || len(all) != 1 {
		t.Fatalf("%d backups, %v; want one", len(all), err)
	}
	return all[0]
}

func data(repo *store.Folder, b *repository.Backup) string {
	return repo.Path(b.ClusterID + "/" + b.Data)
}

func TestVerifyReachesTheRequestedLevel(t *testing.T) {
	t.Parallel()
	identity, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	encrypted := codec.Codec{Compression: "zstd", Recipients: []age.Recipient{identity.Recipient()}}
	ids := []age.Identity{identity}
	for name, tc := range map[string]struct {
		codec  codec.Codec
		opts   verify.Options
		level  repository.Level
		result repository.Result
	}{
		"plain, by default decoded":        {codec.Codec{}, verify.Options{}, repository.LevelDecoded, repository.ResultOK},
		"plain, stored":                    {codec.Codec{}, verify.Options{Level: repository.LevelStored}, repository.LevelStored, repository.ResultOK},
		"compressed":                       {codec.Codec{Compression: "zstd"}, verify.Options{}, repository.LevelDecoded, repository.ResultOK},
		"a drill":                          {codec.Codec{Compression: "zstd"}, verify.Options{Level: repository.LevelRestored}, repository.LevelRestored, repository.ResultOK},
		"encrypted, with identity":         {encrypted, verify.Options{Identities: ids}, repository.LevelDecoded, repository.ResultOK},
		"encrypted, without identity":      {encrypted, verify.Options{}, repository.LevelStored, repository.ResultUnknown},
		"encrypted, with a wrong identity": {encrypted, verify.Options{Identities: []age.Identity{other}}, repository.LevelStored, repository.ResultUnknown},
		"encrypted, decoded requested":     {encrypted, verify.Options{Level: repository.LevelDecoded}, repository.LevelStored, repository.ResultUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			repo, b := saved(t, snapshot.SaveOptions{Codec: tc.codec})
			tc.opts.Now = time.Now
			v, err := verify.Backup(t.Context(), repo, b, tc.opts)
			if err != nil || v.Level != tc.level || v.Result != tc.result || v.OK != (tc.result == repository.ResultOK) {
				t.Errorf("got %+v, %v; want level %s, %s", v, err, tc.level, tc.result)
			}
			if tc.level == repository.LevelDecoded && (v.Keys == nil || *v.Keys != 20 || v.Revision != 21) {
				t.Errorf("keys %v, revision %d; want 20 and 21", v.Keys, v.Revision)
			}
			if recorded := only(t, repo).Verified; (recorded != nil) != (tc.result != repository.ResultUnknown) {
				t.Errorf("record: %+v", recorded)
			}
		})
	}
}

func TestVerifyFindsDamage(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, file string){
		"a bit flipped": func(t *testing.T, file string) {
			edit(t, file, func(raw []byte) []byte { raw[len(raw)/2] ^= 1; return raw })
		},
		"cut short": func(t *testing.T, file string) { edit(t, file, func(raw []byte) []byte { return raw[:len(raw)-100] }) },
		"gone": func(t *testing.T, file string) {
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for how, codec := range map[string]codec.Codec{"plain": {}, "compressed": {Compression: "zstd"}} {
			t.Run(name+" "+how, func(t *testing.T) {
				repo, b := saved(t, snapshot.SaveOptions{Codec: codec})
				damage(t, data(repo, b))
				v, err := verify.Backup(t.Context(), repo, only(t, repo), verify.Options{Now: time.Now})
				if err != nil || v.Result != repository.ResultBad {
					t.Errorf("got %+v, %v; want bad", v, err)
				}
				if b := only(t, repo); b.Good() {
					t.Error("the damaged backup still counts as good")
				}
			})
		}
	}
}

func edit(t *testing.T, file string, fn func([]byte) []byte) {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, fn(raw), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestVerifyFile(t *testing.T) {
	t.Parallel()
	c := cluster(t, 1, 5)
	dir := t.TempDir()
	file := filepath.Join(dir, "b.db")
	if _, err := snapshot.SaveFile(t.Context(), source(c.Endpoints()...), file, snapshot.SaveOptions{}); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		data []byte
		want repository.Result
	}{
		"whole": {raw, repository.ResultOK},
		"without trailer (gardener/etcd-backup-restore#749)": {raw[:len(raw)-32], repository.ResultUnknown},
		"truncated": {raw[:len(raw)/2+7], repository.ResultBad},
		"text":      {[]byte(strings.Repeat("hello\n", 100)), repository.ResultBad},
		"empty":     {nil, repository.ResultBad},
	} {
		t.Run(name, func(t *testing.T) {
			bare := filepath.Join(t.TempDir(), "bare.db")
			if err := os.WriteFile(bare, tc.data, 0o600); err != nil {
				t.Fatal(err)
			}
			v, err := verify.File(t.Context(), bare, verify.Options{Now: time.Now})
			if err != nil || v.Result != tc.want {
				t.Errorf("got %+v, %v; want %s", v, err, tc.want)
			}
		})
	}
	bare := filepath.Join(t.TempDir(), "bare.db")
	if err := os.WriteFile(bare, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := verify.File(t.Context(), bare, verify.Options{Level: repository.LevelStored, Now: time.Now})
	if err != nil || v.Result != repository.ResultUnknown || len(v.Checks) != 1 {
		t.Errorf("stored, without a manifest: %+v, %v; want unknown", v, err)
	}
	// etcd-io/etcd PR #8815: a verification does not change the file.
	if after, err := os.ReadFile(file); err != nil || string(after) != string(raw) {
		t.Errorf("the file changed: %v", err)
	}
}

func TestClean(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		key     string
		old     bool
		dead    bool // the run's file exists and is not locked
		removed bool
	}{
		"data of a dead run":               {"0123456789abcdef/20260102T030405Z-00000000000000aa-00112233.db.zst", false, true, true},
		"a part of a dead run":             {"0123456789abcdef/.20260102T030405Z-00000000000000aa-00112233.db.ff00ff00.part", false, true, true},
		"recent data of an unknown run":    {"0123456789abcdef/20260102T030405Z-00000000000000aa-44556677.db", false, false, false},
		"old data of an unknown run":       {"0123456789abcdef/20260102T030405Z-00000000000000aa-44556677.db", true, false, true},
		"an old part of an unknown run":    {"0123456789abcdef/.20260102T030405Z-00000000000000aa-44556677.db.ff00ff00.part", true, false, true},
		"an old file of another program":   {"0123456789abcdef/notes.txt", true, false, false},
		"an old file in another directory": {"other/20260102T030405Z-00000000000000aa-44556677.db", true, false, false},
		"an old part of another program":   {"0123456789abcdef/.upload.part", true, false, false},
		"a record without its backup":      {"0123456789abcdef/20260102T030405Z-00000000000000aa-44556677.verify-20260102T030406Z.json", true, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			repo := store.NewFolder(filepath.Join(t.TempDir(), "repo"))
			runs := repository.Runs{Dir: t.TempDir()}
			file := repo.Path(tc.key)
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
			late := &bentStore{Folder: repo}
			if tc.old {
				late.ahead = 48 * time.Hour
			}
			if tc.dead {
				if err := os.WriteFile(filepath.Join(runs.Dir, "00112233.run"), []byte(`{"repository":"`+repo.URL()+`"}`), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			found, err := clean(context.Background(), late, retention.CleanOptions{Runs: runs, Now: late.now})
			_, statErr := os.Stat(file)
			if err != nil || os.IsNotExist(statErr) != tc.removed || (len(found) == 1) != tc.removed {
				t.Errorf("clean: %+v, %v; stat: %v; want it removed: %t", found, err, statErr, tc.removed)
			}
			// A dead run's file remains for a while, because more of its objects may appear.
			if left, _ := os.ReadDir(runs.Dir); len(left) == 1 != tc.dead {
				t.Errorf("run files left: %v", left)
			}
		})
	}
}
