package snapshot_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/test/support/need"

	"github.com/klauspost/compress/zstd"

	"github.com/etcdkit/etcdkit/snapshot/internal/stream"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/restore"
	"github.com/etcdkit/etcdkit/snapshot/store"
	"github.com/etcdkit/etcdkit/snapshot/verify"
)

// rewrite changes the manifest of a backup, like an attacker who can write to the
// repository.
func rewrite(t *testing.T, repo *store.Folder, b *repository.Backup, change func(m *repository.Manifest)) *repository.Backup {
	t.Helper()
	m := b.Manifest
	change(&m)
	raw, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	put(t, repo.Path(b.ClusterID+"/"+b.Name+".json"), raw)
	return only(t, repo)
}

// A small object can decompress to a huge one, so reading stops at the size in the
// manifest.
func TestLongDecompressionStopsAtTheSizeInTheManifest(t *testing.T) {
	t.Parallel()
	need.SecondTier(t)
	repo, b := saved(t, snapshot.SaveOptions{Compression: "zstd"})
	o, err := repository.OpenBackup(t.Context(), repo, "", b.Name, repository.OpenOptions{})
	if err != nil {
		t.Fatal(err)
	}
	whole, err := io.ReadAll(o)
	if err := errors.Join(err, o.Close()); err != nil {
		t.Fatal(err)
	}
	var bomb bytes.Buffer
	w, err := zstd.NewWriter(&bomb)
	if err != nil {
		t.Fatal(err)
	}
	const beyond = 64 << 20
	for _, part := range [][]byte{whole, make([]byte, beyond)} {
		if _, err := w.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	put(t, data(repo, b), bomb.Bytes())
	sum := sha256.Sum256(bomb.Bytes())
	b = rewrite(t, repo, b, func(m *repository.Manifest) {
		m.StoredBytes, m.StoredSHA256 = int64(bomb.Len()), hex.EncodeToString(sum[:])
	})
	o, err = repository.OpenBackup(t.Context(), repo, "", b.Name, repository.OpenOptions{})
	if err != nil {
		t.Fatal(err)
	}
	n, err := io.Copy(io.Discard, o)
	if !errors.Is(err, stream.ErrIncomplete) || n > int64(len(whole)) || !strings.Contains(err.Error(), "larger than its manifest says") {
		t.Errorf("read %d bytes of %d, %v", n, len(whole), err)
	}
	if err := o.Close(); err != nil {
		t.Error(err)
	}
	v, err := verify.Backup(t.Context(), repo, b, verify.Options{Now: time.Now, Scratch: t.TempDir()})
	if err != nil || v.Result != repository.ResultBad {
		t.Errorf("verified: %+v, %v", v, err)
	}
}

// An attacker who can write to the repository can replace both the snapshot and its
// manifest.
func TestAManifestMustMatchItsSnapshot(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(m *repository.Manifest){
		"another member":   func(m *repository.Manifest) { m.MemberID = "00000000000000ff" },
		"another revision": func(m *repository.Manifest) { m.Revision++ },
		"other keys":       func(m *repository.Manifest) { *m.Keys++ },
		"another hash":     func(m *repository.Manifest) { *m.HashKV++ },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repo, b := saved(t, snapshot.SaveOptions{})
			file := data(repo, b)
			for _, changed := range []bool{false, true} {
				if changed {
					b = rewrite(t, repo, b, change)
				}
				v, err := verify.Backup(t.Context(), repo, b, verify.Options{Now: time.Now, NoRecord: true, Scratch: t.TempDir()})
				if err != nil || v.OK == changed {
					t.Errorf("changed %v, verified: %+v, %v", changed, v, err)
				}
				raw, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				src := restore.Source{Name: file, Reader: bytes.NewReader(raw), At: bytes.NewReader(raw), Size: int64(len(raw))}
				opts := restore.Options{
					DataDir: filepath.Join(t.TempDir(), "m1"), Name: "m1", Now: time.Now, Bump: restore.Bump{Auto: true},
					PeerURLs: []string{"http://127.0.0.1:2380"}, InitialCluster: "m1=http://127.0.0.1:2380",
					Accept: func(c restore.Copied) error { return b.Agrees(c.Report) },
				}
				if _, err := restore.Run(t.Context(), src, opts); (err != nil) != changed || (changed && !errors.Is(err, stream.ErrIncomplete)) {
					t.Errorf("changed %v, restored: %v", changed, err)
				}
			}
		})
	}
}
